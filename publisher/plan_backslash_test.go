package publisher_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher"
)

func TestBackslashesInPathsToInputs(t *testing.T) {
	wine.Lacks(t, "python3")
	for _, c := range []struct{ script, arg, want string }{
		{arg: `data\a.csv`, want: "data/a.csv"},
		{arg: `file=.\top.csv,x`, want: "./top.csv"},
		{arg: `--from=data\`, want: "data/"},
		{script: `open("data\\a.csv")`, want: "data/a.csv"},
		{script: `glob.glob(r'data\*.csv')`, want: "data/*.csv"},
		{script: `open(f"data\\{name}.csv")`, want: "data/{name}.csv"},
		{script: `print("data\n", "\\", "data/%s\n") # data\a.csv`, arg: "data/a.csv"},
		{script: `open("data\a.csv")`, want: "data/a.csv"},
		{script: "if sys.platform.startswith('win'):\n  open(r'.\\top.csv')"},
		{script: `open(r".\top.csv" if platform.system() == "Windows" else "top.csv")`},
		{script: `re.split(r".\d*", r"\.")`, arg: `\alpha`},
	} {
		dir := jobFolder(t, map[string]string{"s.py": c.script})
		f, err := publisher.CommandLine{Program: "s.py", Args: strings.Fields(c.arg)}.JobFile(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		_, warnings := f.OutputDirs(t.Context(), []string{"data/a.csv", "top.csv"})
		if _, got, _ := strings.Cut(strings.Join(warnings, "\n"), "; write "); got != c.want {
			t.Errorf("%+v: got %q", c, warnings)
		}
	}
}
