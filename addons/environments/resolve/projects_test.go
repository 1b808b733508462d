package resolve

import (
	"slices"
	"testing"
)

// TestValidProjects resolves files that uv accepts. The local project "lab" computes its version and its dependencies,
// which are idna, and belongs to the workspace "other".
func TestValidProjects(t *testing.T) {
	const (
		app = "[project]\nname = 'sheaf-test-app'\nversion = '1'\n"
		lab = `lab-2\S*whl:\S*other/lab`
	)
	around := []string{
		"other/pyproject.toml", "tool.uv.workspace.members = ['lab']",
		"other/lab/pyproject.toml", "project = {name = 'lab', dynamic = ['version', 'dependencies']}",
		"other/lab/setup.py", "import setuptools\nsetuptools.setup(version='2', install_requires=['idna'], packages=[])",
		"sheaf_test_app/__init__.py", "",
	}
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"spaces in brackets": {app + "dependencies = ['six ( >=1.15 , <1.16 )']", []string{"six-1.15"}},
		"only groups":        {"dependency-groups.dev = ['six']", []string{"no dependencies", "!error|six"}},
		"overrides for one package": {
			app + "dependencies = ['python-dateutil==2.9.0', 'idna']\n[tool.uv]\n" +
				"override-dependencies = ['idna==3.7', {package.name = 'python-dateutil', dependencies = ['six==1.15.0']}]",
			[]string{"six-1.15", "idna-3.7"},
		},
		"path for another system": {
			app + "dependencies = ['six']\n[tool.uv.sources]\nsix = {path = 'gone/six-1-py3-none-any.whl', marker = 'os_name == \"nt\"'}",
			[]string{"six-1.1"},
		},
		"missing path for this system": {
			app + "dependencies = ['six']\n[tool.uv.sources]\nsix = {path = 'gone', marker = 'os_name == \"posix\"'}",
			[]string{"(?s)error: .*gone"},
		},
		"editable path":     {app + "dependencies = ['lab']\n[tool.uv.sources]\nlab = {path = 'other/lab', editable = true}", []string{lab, "idna-"}},
		"another workspace": {app + "dependencies = ['lab']\n[tool.uv.sources]\nlab.workspace = 'other'", []string{lab, "idna-"}},
		"its own extra": {
			app + "dependencies = ['sheaf-test-app[sim]']\noptional-dependencies.sim = ['lab']\n" +
				"[tool.uv.sources]\nlab.path = 'other/lab'\n[tool.setuptools]\npackages = ['sheaf_test_app']",
			[]string{lab, "idna-", "sheaf_test_app-1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.options.Python = "3.13"
			for pair := range slices.Chunk(around, 2) {
				write(t, f.dir, pair[0], pair[1])
			}
			f.expect("pyproject.toml", c.text, c.want...)
		})
	}
}
