package content

import (
	"strings"
	"testing"
)

var teamSpellings = map[string][]string{
	"physics-club": {"physics-club", "Physics Club", " physics  club ", "PHYSICS_CLUB!", "Ｐｈｙｓｉｃｓ\u3000Club", "Phy\u200dsics Club"},
	"equipe-dete":  {"Équipe d’été", "E\u0301quipe d'e\u0301te\u0301"},
	"strasse":      {"Straße", "STRASSE"},
	"мой-клуб":     {"Мой клуб"},
	"мои-клуб":     {"Мои клуб"},
	"物理クラブ":        {"物理クラブ"},
	"भौतिकी-क्लब":  {"भौतिकी क्लब"},
	"all":          {"All", "all"},
}

func TestTeamSpellingsShareAKey(t *testing.T) {
	for want, spellings := range teamSpellings {
		for _, typed := range spellings {
			if key, _, err := ParseTeam(typed); key != want || err != nil {
				t.Errorf("ParseTeam(%q) = %q, %v; want %q", typed, key, err, want)
			}
		}
	}
	for _, typed := range []string{" ", "..", "a\nb", "a\u202eb", "\xff", "\u3164", strings.Repeat("é", 65), strings.Repeat("ﷺ", 5), "a\u0301\u0301\u200d\u0301\u0301"} {
		if key, _, err := ParseTeam(typed); err == nil {
			t.Errorf("ParseTeam(%q) = %q, want an error", typed, key)
		}
	}
}

// A team's page tells visitors to type its name, so that name must lead to the same team.
func FuzzParseTeam(f *testing.F) {
	for _, spellings := range teamSpellings {
		f.Add(spellings[len(spellings)-1])
	}
	f.Fuzz(func(t *testing.T, typed string) {
		key, name, err := ParseTeam(typed)
		if err != nil || name == "" {
			return
		}
		if again, _, err := ParseTeam(name); again != key || strings.ContainsAny(key, "/?#%. ") {
			t.Errorf("%q has the key %q, and its name %q has the key %q (%v)", typed, key, name, again, err)
		}
	})
}
