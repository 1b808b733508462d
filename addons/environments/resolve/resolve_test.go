package resolve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
)

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// withSettings gives a box the settings that the test has made so far.
func withSettings(t *testing.T, box *tools.Box) *tools.Box {
	t.Helper()
	settings, err := index.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	box.Settings = settings
	return box
}

func TestChoiceOfPython(t *testing.T) {
	for _, c := range []struct{ required, file, caller, want string }{
		{"", "", "", "3.13"},
		{">=3.14", "", "", "3.14"},
		{">=3.17", "", "", "3.17"},
		{">=3.9", "3.10", "", "3.10"},
		{">=3.11", "3.10", "", "3.13"},
		{"", "3.10", "3.12", "3.12"},
		{"<3.12", "", "3.12", "error"},
		{"==2.7.*", "", "", "error"},
	} {
		r := resolver{spec: requirements.Spec{Python: c.required, PreferredPython: c.file}, options: Options{Python: c.caller}}
		pythons, err := r.allowedPythons()
		if got := minor(append(pythons, "error")[0]); got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestOnlyKnownIndexesArePublic(t *testing.T) {
	for address, want := range map[string]string{
		"https://files.pythonhosted.org/packages/ab/a.whl":          "",
		"https://ada:secret@lab.example/conda-forge/noarch/a.conda": "",
		"https://conda.anaconda.org/t/secret/lab/noarch/a.conda":    "https://conda.anaconda.org",
		"https://lab.example/secret/packages/a.whl":                 "https://lab.example",
		"https://mirrors.aliyun.com/pypi/packages/ab/a.whl":         "",
		"/wheels/a.whl": "/wheels/a.whl",
	} {
		p := located(lock.Package{}, address)
		if p.Private != want || (p.URL == "") == (want == "") || strings.Contains(p.URL, "secret") {
			t.Errorf("%s: got %+v", address, p)
		}
	}
}

func TestNewTokenKeepsVersions(t *testing.T) {
	file := func(address string) string {
		r := resolver{box: &tools.Box{}, settings: &index.Settings{Python: index.Python{Indexes: index.Unnamed(address)}}}
		return r.resolutionFile()
	}
	first := file("https://ada:old@lab.example")
	if first != file("https://ada:new@lab.example") || first == file("https://ada:old@other.example") {
		t.Error("the resolution must depend on the server, but not on the password")
	}
}

func TestOnlyExportsAreLoosened(t *testing.T) {
	for exported, want := range map[bool]string{false: "[[a 1.2.3]]", true: "[[a 1.2.3] [a 1.2.*] [a 1.*] [a] []]"} {
		p := newPins(requirements.Spec{Exported: exported, Conda: []requirements.Match{{Name: "a", Version: "1.2.3", Build: "h1_0"}}})
		var steps [][]string
		for p.loosen("    └─ a =1.2.3 does not exist") {
			steps = append(steps, p.specs(index.Conda{}))
		}
		if fmt.Sprint(steps) != want {
			t.Errorf("got %v, want %s", steps, want)
		}
	}
}

func TestFingerprintIgnoresResults(t *testing.T) {
	for name, matters := range map[string]bool{"lab/new.py": true, "lab/table.csv": true, "pyproject.toml": true, "out.csv": false, ".venv/x.py": false} {
		dir := t.TempDir()
		write(t, dir, name, "")
		s, err := takeSnapshot(t.Context(), dir)
		if changed := s.fingerprint([]string{"lab"}) != (snapshot{}).fingerprint(nil); err != nil || changed != matters {
			t.Errorf("%s: changed is %t, %v", name, changed, err)
		}
	}
}

func FuzzReadWheel(f *testing.F) {
	seed, _ := wheelFiles{"a.py": nil, "a-1.dist-info/WHEEL": []byte("Generator: flit 3.9\r\n"), "a-1.dist-info/RECORD": nil}.zip()
	f.Add(seed)
	f.Fuzz(func(t *testing.T, content []byte) {
		files, err := readWheel(write(t, t.TempDir(), "a.whl", string(content)), func(string) bool { return true })
		if err == nil {
			files.normalize()
		}
	})
}

func TestWheelRank(t *testing.T) {
	var last []int
	for _, tags := range strings.Fields(`py3-none-any cp38-abi3-manylinux1_x86_64 cp38-abi3-manylinux2014_x86_64 cp310-abi3-manylinux1_x86_64
		cp313-cp313-manylinux_2_17_x86_64.manylinux2014_x86_64 cp313-cp313-manylinux_2_28_x86_64 1-cp313-cp313-manylinux_2_28_x86_64`) {
		rank := wheelRank("a-1-" + tags + ".whl")
		if slices.Compare(rank, last) <= 0 {
			t.Errorf("%s has the rank %v, after %v", tags, rank, last)
		}
		last = rank
	}
}
