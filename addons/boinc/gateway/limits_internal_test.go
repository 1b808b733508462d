package gateway

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestANetworkUsesUpOnlyItsOwnTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newAccountLimits()
		signUps := func(networks, each int) (made int) {
			for n := range networks {
				for range each {
					if takeBoth(&l.signUpsFrom, netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n)}), 24), &l.signUps) == nil {
						made++
					}
				}
			}
			return made
		}
		if one, all := signUps(1, 5000), signUps(5000, 1); one != 20 || all != 980 || len(l.signUpsFrom.full) != 981 {
			t.Errorf("one network made %d accounts, the others %d, and %d are remembered", one, all, len(l.signUpsFrom.full))
		}
		time.Sleep(10 * time.Minute)
		if one, all := signUps(1, 5000), signUps(5000, 1); one != 1 || all != 59 {
			t.Errorf("ten minutes later one network made %d accounts, the others %d", one, all)
		}
	})
}

func TestSlowHashesRunOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start, ends := newAccountLimits(), time.Now(), make(chan error)
		for range 100 {
			go func() { ends <- l.alone(t.Context(), func() { time.Sleep(time.Second) }) }()
		}
		done := 0
		for range 100 {
			if <-ends == nil {
				done++
			}
		}
		if took := time.Since(start); done != 32 || took != 32*time.Second {
			t.Errorf("%d ran, in %s of virtual time", done, took)
		}
	})
}

func FuzzCredentials(f *testing.F) {
	f.Add(" Ada@Example.org", "248ab4add526036e62583bcdc74f7f70")
	f.Fuzz(func(t *testing.T, email, hash string) {
		c, err := parseCredentials(email, hash)
		if again, _ := parseCredentials(c.email, hash); err == nil && again != c {
			t.Errorf("%q is read as %q, and that as %q", email, c.email, again.email)
		}
		if name := UserName(email); len(name) > maxUserName || UserName(name) != name {
			t.Errorf("as a name, %q becomes %q, and that %q", email, name, UserName(name))
		}
	})
}
