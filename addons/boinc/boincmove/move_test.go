package boincmove_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/boincmove"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/lab/boinctest"
)

func write(t testing.TB, p *boinctest.Project) (dir string) {
	t.Helper()
	dir, p.Server, p.Time = t.TempDir(), "http://boinc.example.org", 1_700_000_000
	if err := p.Write(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func read(t testing.TB, dir string, dump []byte) (*boincmove.Move, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump")
	if err := os.WriteFile(path, dump, 0o600); err != nil {
		t.Fatal(err)
	}
	return boincmove.Read(t.Context(), dir, path, func(string, int64, int64) {})
}

func TestNamesFit(t *testing.T) {
	if got := gateway.UserName("\x8aimon \x8ei\x9aka \x81\xe9"); got != "Šimon Žiška é" {
		t.Errorf("a name in Windows' code page becomes %q", got)
	}
	p := &boinctest.Project{Teams: []boinctest.Team{
		{ID: 1, Name: "Team Kepler", Credit: 1}, {ID: 2, Name: "team-kepler!", Credit: 5}, {ID: 3, Name: "Team Kepler 1", Credit: 2}, {ID: 4, Name: "***"},
	}}
	for i, name := range []string{"<b>Ada</b>", "=1+1", "^_^", "", "&#26446;&#26126;", "AT&T", "two\nlines", strings.Repeat("é", 40), "é\u0301\u0301\u0301\u0301", "\x8aimon \x8ei\x9aka"} {
		p.Users = append(p.Users, boinctest.User{ID: i + 1, Name: name})
	}
	m, err := read(t, write(t, p), p.Dump())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, part := range m.Parts("orbits") {
		if err := gateway.CheckPart(&part); err != nil {
			t.Error(err)
		}
		for _, team := range part.Teams {
			names = append(names, team.Name)
		}
		for _, a := range part.Accounts {
			names = append(names, a.Name)
		}
	}
	want := "team-kepler!|Team Kepler 1|No. 1-1|*** 4|<b>Ada</b>|=1+1|^_^ 3|4|李明|AT&T|two lines|" + strings.Repeat("é", 32) + "|No. 9-1|Šimon Žiška"
	if got := strings.Join(names, "|"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestReport(t *testing.T) {
	ada := boinctest.User{ID: 1, Name: "Ada", Credit: 100}.WithPassword("long enough", true)
	gone, broken := boinctest.User{ID: 2, Name: "Gone", Credit: 20}, boinctest.User{ID: 3, Name: "Broken", Credit: 3}
	p := &boinctest.Project{
		Users: []boinctest.User{ada, gone, broken, {ID: 4, Name: "No password", Credit: 0.5}},
		Hosts: []boinctest.Host{{ID: 1, User: 1, Credit: 60}, {ID: 2, User: 1, Credit: 40, IdleDays: 91}, {ID: 3, User: 2, Credit: 20}, {ID: 4, Credit: 1, IdleDays: -1e5}},
		More:  "INSERT INTO `result` VALUES (2,4,0,0),(3,5,1,0),(4,5,1,4),(5,2,0,0),(6,5,3,2);\nCREATE TABLE `post` (`id` int);\nINSERT INTO `post` VALUES (1),(2);\n",
	}
	dump := strings.NewReplacer(gone.Authenticator(), "deleted_1_2", broken.Authenticator(), "x").Replace(string(p.Dump()))
	dir := write(t, p)
	m, err := read(t, dir, []byte(dump))
	if err != nil {
		t.Fatal(err)
	}
	m.Key = ""
	const want = "{Orbits@home [http://boinc.example.org/orbits/ http://boinc.example.org/orbits_cgi/file_upload_handler http://boinc.example.org/orbits_cgi/cgi]  2 0 1 100.5 3 3 true [] [] " +
		"[{accounts that their owners have deleted 1} {accounts with an invalid or duplicate key or address 1} " +
		"{passwords in an unknown form; the account keys still work 1} {computers idle for 90 days; their accounts keep the credit 1} {forum posts 2}]}"
	if got := fmt.Sprint(m.Report); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	sent := wire.Marshal(&m.Parts("orbits")[0])
	key, _ := gateway.ParseAuthenticator(ada.Authenticator())
	for _, secret := range []string{ada.Email(), ada.Authenticator(), string(key[:]), ada.PasswordHash[29:], ada.WeakKey()[2:]} {
		if bytes.Contains(sent, []byte(secret)) {
			t.Errorf("%q is sent to the cluster", secret)
		}
	}

	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, "-- made again\n", dump)
	w.Close()
	if again, err := read(t, dir, packed.Bytes()); err != nil || !reflect.DeepEqual(again.Parts("orbits"), m.Parts("orbits")) {
		t.Errorf("a compressed dump of the same data gives other parts (error: %v)", err)
	}
	if _, err := read(t, dir, packed.Bytes()[:packed.Len()-30]); err == nil || !strings.Contains(err.Error(), "cut short") {
		t.Errorf("a compressed dump that is cut short: %v", err)
	}
}

func TestOnlyExportedAccountsAreListed(t *testing.T) {
	const consents = "CREATE TABLE `consent` (`userid` int, `consent_type_id` int, `consent_time` int, `consent_flag` int);\n" +
		"INSERT INTO `consent` VALUES (1,2,10,1),(2,2,20,0),(2,2,10,1),(3,1,10,1),(4,2,10,1);\n" +
		"CREATE TABLE `consent_type` (`id` int, `shortname` text, `enabled` int);\nINSERT INTO `consent_type` VALUES (1,'ENROLL',1),(2,'STATSEXPORT',%d);\n"
	p := &boinctest.Project{Users: []boinctest.User{{ID: 1, Name: "agreed", Credit: 1}, {ID: 2, Name: "withdrew", Credit: 1}, {ID: 3, Name: "unasked", Credit: 1}, {ID: 4, Name: "idle"}}}
	dir := write(t, p)
	for enabled, want := range []string{"[agreed withdrew unasked]", "[agreed]"} {
		p.More = fmt.Sprintf(consents, enabled)
		m, err := read(t, dir, p.Dump())
		if err != nil {
			t.Fatal(err)
		}
		var listed []string
		for _, a := range m.Parts("orbits")[0].Accounts {
			if a.Listed {
				listed = append(listed, a.Name)
			}
		}
		if fmt.Sprint(listed) != want {
			t.Errorf("with STATSEXPORT enabled = %d, %v are listed; want %s", enabled, listed, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	p := &boinctest.Project{Users: []boinctest.User{{ID: 1, Name: "Ada", Credit: 7}}}
	dir := write(t, p)
	changed := func(from, to string) []byte { return bytes.ReplaceAll(p.Dump(), []byte(from), []byte(to)) }
	for want, dump := range map[string][]byte{
		`there is no table "team"`:      changed("`team`", "`teams`"),
		`there is no table "consent`:    changed("-- Dump", "CREATE TABLE `consent_type` (`id` int, `shortname` text, `enabled` int);\n-- Dump"),
		"more than the ledger can hold": changed("(1,7,", "(1,1e300,"),
		"has no accounts":               (&boinctest.Project{}).Dump(),
		"compressed with xz":            []byte("\xfd7zXZ\x00"),
		"defines no tables":             nil,
	} {
		if _, err := read(t, dir, dump); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := read(t, t.TempDir(), p.Dump()); err == nil || !strings.Contains(err.Error(), "specify the BOINC project's directory") {
		t.Errorf("an empty directory: %v", err)
	}
}
