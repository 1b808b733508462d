package rules_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// A command rewrites only the key that it changes, and keeps every comment.
func TestOwnersWordsStay(t *testing.T) {
	set := func(name, value string) func(*plan.Rules) {
		return func(r *plan.Rules) {
			if err := settings.Set(r, name, value); err != nil {
				t.Fatal(err)
			}
		}
	}
	const mine = "# the office machine; ask Anna\n\ncores:   2   # not more: the fan\nprojects:\n  # friends\n  - \"primes\"\n  - digits # since May\n\npaused: No\n"
	const older = "others_percent: any   # of the processors that other programs may take; above, no task runs\n"
	for name, c := range map[string]struct {
		text   string
		change func(*plan.Rules)
		want   []string // what is replaced by what; behind an odd one, what is added
	}{
		"nothing":                {mine, func(*plan.Rules) {}, nil},
		"a number":               {mine, set("cores", "3"), []string{"  2   #", "3     #"}},
		"another project":        {mine, func(r *plan.Rules) { r.Allow = append(r.Allow, "rare") }, []string{"\n  # friends\n  - \"primes\"\n  - digits #", " [primes, digits, rare]\n  # friends\n  #"}},
		"one less":               {mine, func(r *plan.Rules) { r.Allow = r.Allow[:1] }, []string{"\n  # friends\n  - \"primes\"\n  - digits #", " [primes]\n  # friends\n  #"}},
		"every project":          {mine, func(r *plan.Rules) { r.Allow, r.AllowAll = nil, true }, []string{"\n  # friends\n  - \"primes\"\n  - digits #", " all\n  # friends\n  #"}},
		"a pause":                {mine, func(r *plan.Rules) { r.Paused = true }, []string{"No\n", "true\n"}},
		"a new line":             {mine, set("region", "de"), []string{"region: DE "}},
		"in brackets, one more":  {"projects: ['a', b]  # two\ncores: 1", func(r *plan.Rules) { r.Allow = append(r.Allow, "c") }, []string{"['a', b]  #", "[a, b, c] #"}},
		"in brackets, one less":  {"projects: ['a', b, c]  # three\n", func(r *plan.Rules) { r.Allow = []string{"a", "c"} }, []string{"['a', b, c]", "[a, c]     "}},
		"in brackets, none":      {"projects: ['a']  # one\n", func(r *plan.Rules) { r.Allow = nil }, []string{"['a']", "[]   "}},
		"hours":                  {"hours: [Mon-Fri 19-7, sat]\n", set("hours", "mon-fri 19-7, sun"), []string{"Mon-Fri 19-7, sat", "mon-fri 19-7, sun"}},
		"hours with minutes":     {"hours: [sat]\n", set("hours", "22:30-06:30"), []string{"sat", "22:30-6:30"}},
		"hours in one text":      {"hours: mon-fri 19-7, sat # nights\n", set("hours", "sun"), []string{"mon-fri 19-7, sat", "[sun]            "}},
		"a size with its unit":   {"memory_mib: 2 GiB # a lot\n", set("memory_mib", "3072"), []string{"2 GiB", "3072 "}},
		"no value yet":           {"unless_running: # games\ncores: 1\n", set("unless_running", "quake"), []string{"running: #", "running: [quake] #"}},
		"a weight":               {"projects: [a, b]\nweights: {b: 2, a: 3} # b is mine\n", func(r *plan.Rules) { r.Weights = map[string]int{"a": 3, "b": 5} }, []string{"b: 2, a: 3", "a: 3, b: 5"}},
		"no weights":             {"projects: [a, b]\nweights:\n  b: 2\n", func(r *plan.Rules) { r.Weights = nil }, []string{"\n  b: 2", " {}"}},
		"Windows' line ends":     {strings.ReplaceAll(mine, "\n", "\r\n"), set("region", "de"), []string{"region: DE "}},
		"no cache any more":      {"cache: http://room # ours\ncores: 1\n", set("cache", "none"), []string{"http://room", "           "}},
		"an umlaut before it":    {"{} # Büro\n", set("cores", "2"), nil},
		"any, as it means now":   {older, set("others_percent", "any"), []string{"of the processors that other programs may take; above, no task runs", "percent of the CPU that other programs may use before tasks pause; any: tasks never yield"}},
		"remarks in a column":    {"cores: 1     # one\nregion:      # here\n", func(r *plan.Rules) { set("cores", "12")(r) }, []string{"1     #", "12    #"}},
		"a shorter value":        {"on_battery: 55   # half\n", set("on_battery", "5"), []string{"55   #", "5    #"}},
		"two more":               {"projects: [a] # one\n", func(r *plan.Rules) { r.Allow = []string{"a", "b", "c"} }, []string{"[a]", "[a, b, c]"}},
		"two more lines":         {"projects:\n  - a # one\n", func(r *plan.Rules) { r.Allow = []string{"a", "b", "c"} }, []string{"\n  - a #", " [a, b, c]\n  #"}},
		"behind no line end":     {"projects:\n- a", func(r *plan.Rules) { r.Allow = append(r.Allow, "b") }, []string{"\n- a", " [a, b]\n"}},
		"in Windows' lines":      {"projects:\r\n- a # one\r\n- b\r\ncores: 1\r\n", func(r *plan.Rules) { r.Allow = []string{"a", "c"} }, []string{"\r\n- a # one\r\n- b", " [a, c]\r\n  # one"}},
		"one line for each":      {"projects: [\n  a, # one\n  b, # two\n]\n", func(r *plan.Rules) { r.Allow = append(r.Allow, "c") }, []string{"\n  a, # one\n  b, # two\n]", "a, b, c]\n  # one\n  # two"}},
		"text over lines":        {"# mine\nprojects: [a]\nhours: mon-fri 19-7,\n  sat-sun\n", set("hours", "sun"), []string{"mon-fri 19-7,\n  sat-sun", "[sun]"}},
		"quoted over lines":      {"hours: \"mon-fri 19-7,\n  sat-sun\" # mine\n", set("hours", "sun"), []string{"\"mon-fri 19-7,\n  sat-sun\" #", "[sun]\n  #"}},
		"a block of text":        {"hours: >-\n  mon-fri 19-7,\n  sat-sun\n# mine\n", set("hours", "sun"), []string{">-\n  mon-fri 19-7,\n  sat-sun", "[sun]"}},
		"an end that is marked":  {"# mine\ncores: 1 # one\n...\n", set("cores", "2"), []string{"1 # one\n...", "2 # one"}},
		"no hours any more":      {"hours: # tariff: night\n  # work\n  - mon-fri 19-7 # late\n  - sat\n\ncores: 1\n", set("hours", ""), []string{"hours: # tariff: night\n  # work\n  - mon-fri 19-7 # late\n  - sat", "hours: [] # tariff: night\n  # work\n  # late"}},
		"no brackets' hours":     {"hours: [\n  mon, # late\n  sat]\n", set("hours", ""), []string{"[\n  mon, # late\n  sat]", "[]\n  # late"}},
		"a line less":            {"projects: [\n  a, # one\n  b, # two\n  c # three\n]\n", func(r *plan.Rules) { r.Allow = []string{"b", "c"} }, []string{"\n  a, # one\n  b, # two\n  c # three\n]", "b, c]\n  # one\n  # two\n  # three"}},
		"the last line less":     {"projects: [\n  a, # one\n  b # two\n]\n", func(r *plan.Rules) { r.Allow = []string{"a"} }, []string{"\n  a, # one\n  b # two\n]", "a]\n  # one\n  # two"}},
		"two in a line, less":    {"projects: [a, b, # two\n  c]\n", func(r *plan.Rules) { r.Allow = []string{"b", "c"} }, []string{"[a, b, # two\n  c]", "[b, c] # two"}},
		"before a remark":        {"projects: [a, # one\n  b]\n", func(r *plan.Rules) { r.Allow = []string{"b"} }, []string{"[a, # one\n  b]", "[b] # one"}},
		"one for another":        {"projects: [a, # one\n  b] # two\n", func(r *plan.Rules) { r.Allow = []string{"a", "c"} }, []string{"[a, # one\n  b] #", "[a, c] # one\n  #"}},
		"two kinds of line ends": {"cores: 1\r\nhours: [mon, # late\n  sat] # ends\n", set("hours", ""), []string{"[mon, # late\n  sat] # ends\n", "[]    # late\r\n  # ends\r\n"}},
		"a remark further down":  {"projects:\n  - a\n  - b\ncores: 1     # one\n", func(r *plan.Rules) { r.Allow = []string{"a"} }, []string{"\n  - a\n  - b", " [a]"}},
	} {
		for encoding, save := range map[string]func(string) string{"UTF-8": func(s string) string { return s }, "with a mark": func(s string) string { return "\ufeff" + s }, "UTF-16": utf16LE} {
			path := filepath.Join(t.TempDir(), rules.FileName)
			if err := os.WriteFile(path, []byte(save(c.text)), 0o600); err != nil {
				t.Fatal(err)
			}
			r, err := rules.Load(path, here)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			c.change(&r)
			if err := rules.Save(path, r, here); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			got, want := string(b), save(c.text)
			switch {
			case len(c.want) == 2:
				want = save(strings.Replace(c.text, c.want[0], c.want[1], 1))
			case len(c.want) == 1:
				added := strings.TrimPrefix(got, want)
				if end := save(c.text[len(c.text)-1:]); !strings.HasPrefix(added, strings.TrimPrefix(save(c.want[0]), save(""))) || !strings.HasSuffix(added, strings.TrimPrefix(end, save(""))) || strings.Contains(c.text, "\r") != strings.Contains(added, "\r") {
					t.Errorf("%s, in %s: %q was added", name, encoding, added)
				}
				continue
			case strings.HasPrefix(c.text, "{}"):
				continue // it is written anew
			}
			if got != want {
				t.Errorf("%s, in %s:\n%q, want\n%q", name, encoding, got, want)
			}
		}
	}
}

// TestOldTextIsKept: where nothing can be changed in place, nothing is lost.
func TestOldTextIsKept(t *testing.T) {
	path, mine := filepath.Join(t.TempDir(), rules.FileName), "{cores: 2, # the fan\n projects: [a]}\n"
	if err := os.WriteFile(path, []byte(mine), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, cores := range []int{1, 3} { // and the second change is one in place
		r, err := rules.Load(path, here)
		if err != nil {
			t.Fatal(err)
		}
		r.Cores = cores
		if err := rules.Save(path, r, here); err != nil {
			t.Fatal(err)
		}
		old, err := os.ReadFile(rules.Aside(path))
		b, _ := os.ReadFile(path)
		if err != nil || string(old) != mine || !strings.Contains(string(b), "was saved as rules.yaml.old.\n") {
			t.Errorf("%d cores: kept is %q, %v; the file says %.200s", cores, old, err, b)
		}
	}
}

// utf16LE is a text as Windows' editor saves it as Unicode.
func utf16LE(s string) string {
	b := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(s)) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

// FuzzSave: whatever a file says, a change of it says what was meant.
func FuzzSave(f *testing.F) {
	f.Add([]byte("cores: 2 # two\nprojects:\n- a\n- 'b'\n"), "hours", "sat-sun")
	f.Add([]byte("projects: [a, \"b\"]\nunless_running: [x, y]"), "unless_running", "y, z")
	f.Add([]byte("hours: # a\n  # b\n  - mon # c\n  - 'sat' # d\n..."), "hours", "")
	f.Add([]byte("unless_running: [a, # one\n  \"b # c\", # two\n  c]\r\nhours: sat,\n  sun\n"), "unless_running", "c, d")
	f.Add([]byte("region: DE\r\nweights: {}\r\n"), "region", "")
	f.Fuzz(func(t *testing.T, b []byte, name, value string) {
		r, err := rules.Parse(b, here)
		if err != nil || settings.Set(&r, name, value) != nil {
			return
		}
		path := filepath.Join(t.TempDir(), rules.FileName)
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := rules.Save(path, r, here); err != nil {
			t.Fatalf("%q with %s=%s: %v", b, name, value, err)
		}
		if again, err := rules.Load(path, here); err != nil || string(rules.Encode(again)) != string(rules.Encode(r)) {
			t.Errorf("%q with %s=%s says %+v, %v", b, name, value, again, err)
		}
	})
}
