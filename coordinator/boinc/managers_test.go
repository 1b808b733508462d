package boinc_test

import (
	"crypto/md5"
	"fmt"
	"testing"
)

func TestAnAccountManagerActsForAVolunteer(t *testing.T) {
	withSite(t, 1, func(s site) {
		key, eve := s.create("ada@example.org", "Ada").Authenticator, s.create("eve@example.org", "Eve").Authenticator
		s.join(eve, "engines")
		team := s.call("/am_get_info.php", "account_key", eve).Team
		own, other := fmt.Sprint(s.earn(key, 1)), fmt.Sprint(s.earn(eve, 2))
		const info, host = "/am_set_info.php", "/am_set_host_info.php"
		for _, c := range []struct {
			path   string
			fields []string
			want   int
		}{
			{info, []string{"account_key", "0123456789abcdef0123456789abcdef", "name", "Eve"}, -136},
			{info, []string{"name", oddName, "country", ""}, 0},
			{info, []string{"name", "Eve", "project_prefs", "<project_preferences/>"}, -1},
			{info, []string{"name", "Eve", "teamid", fmt.Sprint(team)}, -242},
			{info, []string{"consent_name", "ENROLL", "consent_flag", "0"}, -1},
			{info, []string{"consent_name", "STATSEXPORT", "consent_flag", "1", "teamid", fmt.Sprint(team)}, 0},
			{info, []string{"teamid", "7"}, -136},
			{info, []string{"email_addr", "al@example.org"}, -206},
			{info, []string{"email_addr", "eve@example.org", "password_hash", passwordHash("", "")}, -137},
			{info, []string{"email_addr", "al@example.org", "password_hash", passwordHash("second", "al@example.org")}, 0},
			{info, []string{"password_hash", passwordHash("third", "al@example.org")}, 0},
			{host, []string{"hostid", own, "venue", ""}, 0},
			{host, []string{"hostid", own, "venue", "work"}, -1},
			{host, []string{"hostid", other}, -136},
			{host, []string{"hostid", "99999999999999999999"}, -136},
		} {
			if got := s.call(c.path, append(c.fields, "account_key", key)...); got.Error != c.want || (got.Success != nil) != (c.want == 0) {
				s.t.Errorf("%s %q: got %+v, want %d", c.path, c.fields, got, c.want)
			}
		}
		b, _ := s.record(key)
		cpid := fmt.Sprintf("%x", md5.Sum(fmt.Appendf(nil, "%xal@example.org", b.CrossProject)))
		if got := s.call("/am_get_info.php", "account_key", key); got.Name != oddName || got.Team != team || team == 0 || got.CPID != cpid {
			s.t.Errorf("got %+v, want the team %d and the id %s", got, team, cpid)
		}
		if got := s.lookUp("al@example.org", "third"); got.Authenticator != key {
			s.t.Errorf("with the last password: %+v", got)
		}
	})
}

func TestLookingForTeamsIsLimited(t *testing.T) {
	withSite(t, 1, func(s site) {
		key, answers := s.create("ada@example.org", "Ada").Authenticator, map[int]int{}
		for range 40 {
			answers[s.call("/am_set_info.php", "account_key", key, "teamid", "7").Error]++
		}
		if answers[-136] != 30 || answers[-183] != 10 {
			s.t.Errorf("the errors were %v", answers)
		}
	})
}
