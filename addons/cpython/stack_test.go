package cpython

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func install(t *testing.T, stacks ...software.Stack) Tools {
	files := map[string]string{software.RuntimeName: ""}
	for _, s := range stacks {
		files[s.File()] = ""
	}
	t.Setenv("SHEAF_PYTHON", filepath.Join(folder(t, files), software.RuntimeName))
	return Tools{Cache: t.TempDir()}
}

func TestTheSmallestSufficientStackIsChosen(t *testing.T) {
	wine.Lacks(t, "python3")
	both := []software.Stack{software.Data, software.Science}
	for _, c := range []struct {
		script    string
		packages  []string
		installed []software.Stack
		want      software.Stack
	}{
		{"import numpy, six # import pandas", nil, both, software.Numpy},
		{"def draw():\n from matplotlib import pyplot", nil, both, software.Numpy},
		{"from matplotlib import pyplot", nil, both, software.Data},
		{"import pandas\ndef fit():\n import scipy", nil, both, software.Science},
		{"import pandas, helper", nil, both, software.Science},
		{"import PIL", nil, both, software.Numpy}, // the script has its own
		{"", []string{"./src/lib"}, both, software.Numpy},
		{"", []string{"./src/" + wantedFile}, both, software.Science},
		{"import lib", []string{"./src/lib"}, both, software.Data},
		{"def draw():\n import pylab\ndraw()", nil, both, software.Data},
		{"import pandas\ndef fit():\n import scipy", nil, []software.Stack{software.Data}, software.Data},
		{"import pandas", nil, []software.Stack{software.Science}, software.Science},
		{"import scipy", nil, []software.Stack{software.Data}, software.Numpy},
	} {
		dir := folder(t, map[string]string{
			"main.py": c.script, "helper.py": "from sklearn import svm", "PIL.py": "\n", "src/lib/__init__.py": "import pandas\nif 0: import scipy",
			"src/" + wantedFile: "import scipy",
		})
		script, err := Tools{}.ReadScript(t.Context(), filepath.Join(dir, "main.py"), nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := install(t, c.installed...).For(t.Context(), []*Script{script}, dir, c.packages)
		if err != nil || got.Stack != c.want {
			t.Errorf("%q with %v: got %v, %v; want %v", c.script, c.packages, got.Stack, err, c.want)
		}
	}
}

func TestNamedLibrariesSelectAStack(t *testing.T) {
	if exec.Command(hostPython(), "-c", "import pip").Run() != nil {
		t.Skip("needs Python with pip")
	}
	dir, packages := t.TempDir(), []string{"scikit-learn>=1", "six"}
	tools, err := install(t, software.Data, software.Science).For(t.Context(), nil, dir, packages)
	if err != nil || tools.Stack != software.Science {
		t.Fatalf("got %v, %v", tools.Stack, err)
	}
	archive, err := tools.Pack(t.Context(), nil, dir, packages)
	if err != nil || archive.Zip != nil {
		t.Errorf("built-in packages were packed: %v, %v", archive.Modules, err)
	}
	_, err = tools.Pack(t.Context(), nil, dir, []string{"pandas<2"})
	if !errors.Is(err, ErrCompiled) || !strings.Contains(err.Error(), "has version 3.") {
		t.Errorf("got %v", err)
	}
}

func TestLibrariesMatchTheRecipe(t *testing.T) {
	pins := ""
	for _, name := range []string{"sources.txt", "wheels.txt"} {
		text, err := os.ReadFile("../../deploy/python/science/" + name)
		if err != nil {
			t.Fatal(err)
		}
		pins += strings.ReplaceAll(string(text), "-", "_")
	}
	for _, l := range Libraries {
		if l.Name != "threadpoolctl" && !strings.Contains(pins, "\n"+l.Name+"=="+l.Version+" ") { // that one is our own
			t.Errorf("the recipe does not pin %s %s", l.Name, l.Version)
		}
	}
}
