package publisher_test

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestParametersReachTheProgram(t *testing.T) {
	wine.Lacks(t, "python3")
	const options = "p = ArgumentParser()\np.add_argument('-b', '--beta')\np.add_argument('--n')\n"
	dir := jobFolder(t, map[string]string{
		"plain.py": "print(sys.argv)", "opt.py": options, "main.py": "import opt", "t.csv": "beta,seed\n1,2\n",
		"pos.py": options + "p.add_argument('seed')", "known.py": options + "p.parse_known_args()",
		"num.py":  options + "p.add_argument('--max-days', type=int)\np.add_argument('--sizes', type=int, nargs='+')",
		"need.py": options + "p.add_argument('--seed', required=True)\np.parse_known_args()",
	})
	for line, want := range map[string]string{
		"plain.py seed=1,2 -- --n 5":        "{seed} --n 5",
		"plain.py a=1 b=2 -- --a {a} {{b}}": "{b} --a {a} {{b}}",
		"plain.py a=1 -- --b b=2 -- x":      "{a} --b {b} -- x",
		"opt.py beta=-1,2 n=3":              "--beta={beta} --n={n}",
		"main.py beta=1":                    "--beta={beta}",
		"opt.py beta=1 -- -b {beta}":        "-b {beta}",
		"opt.py beta=1 -- --n x{beta}":      "--beta={beta} --n x{beta}",
		"opt.py beta=1 -- --bet=2":          "beta is a parameter, but --beta is also set after --",
		"pos.py beta=1 seed=2":              "--beta={beta} {seed}",
		"pos.py seed=2 -- --n x{seed}":      "{seed} --n x{seed}",
		"need.py seed=1":                    "--seed={seed}",
		"table pos.py":                      "--beta={beta} {seed}",
		"table need.py --n 5":               "--beta={beta} --seed={seed} --n 5",
		"plain.py a=1 i=2 --env I={i}":      "{a}",
		"plain.py i=2 x{i} --env I={{i}}":   "{i} x{i}",
		"opt.py beta=1 i=2 --env I={i}":     "--beta={beta}",
		"opt.py beta=1 --env B={beta}":      "--beta={beta}",
		"pos.py seed=1 --env S={seed}":      "{seed}",
		"table plain.py --env S={seed}":     "{beta}",
		"plain.py a=1 --env I={i}":          "command line: env.I: {i} is not known",
		"num.py --max-days=1..3":            "--max-days {max_days}",
		"num.py n=1 -- --max-days 1,2":      "--n={n} --max-days {max_days}",
		"num.py --n=1..3 --sizes 1,2":       "--n=1..3 --sizes 1,2",
		"known.py beta=1 --env A=b":         "{beta}",
		// The scripts accept these as they are.
		"plain.py a=1 x{a}":          "{a} x{a}",
		"pos.py beta=1":              "{beta}",
		"known.py beta=1":            "{beta}",
		"opt.py --n beta=1":          "--n {beta}",
		"opt.py n=--n,--beta beta=1": "{n} {beta}",
		"table opt.py --n 5":         "--n 5",
	} {
		command, hasTable := strings.CutPrefix(line, "table ")
		command, env, _ := strings.Cut(command, " --env ")
		before, after, _ := strings.Cut(command, " -- ")
		words := strings.Fields(before)
		c := publisher.CommandLine{Program: words[0], Args: words[1:], Flags: strings.Fields(after), Env: strings.Fields(env)}
		if hasTable {
			c.Table = "t.csv"
		}
		f, err := c.JobFile(t.Context(), dir)
		got, _, _ := strings.Cut(fmt.Sprint(err), ";")
		if err == nil {
			got = strings.Join(f.Args, " ")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestDirectoriesAsInputs(t *testing.T) {
	files := map[string]string{"s.py": "", "d/b": "", "d/a/x": "", "d/.env": "", "d/.git/config": "", "d/__pycache__/m.pyc": "", "none/.keep": ""}
	for i := range task.MaxInputs + 1 {
		files[fmt.Sprint("many/", i)] = ""
	}
	dir := jobFolder(t, files)
	for inputs, want := range map[string]string{
		"d/": "[d/a/x d/b]", "d d/a d/b d/.env": "[d/a/x d/b d/.env]", "none": "has no files", "many": "many/64", "d gone": "gone; check the path, or run sheaf from",
		"d/*.csv": "wildcards are not expanded",
	} {
		f, err := publisher.CommandLine{Program: "s.py", Inputs: strings.Fields(inputs)}.JobFile(t.Context(), dir)
		var paths []string
		if err == nil {
			for _, in := range f.Inputs {
				paths = append(paths, in.Path)
			}
		}
		if got := fmt.Sprint(paths, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", inputs, got, want)
		}
	}
}

func FuzzMissingPath(f *testing.F) {
	for stderr, want := range map[string]string{
		"FileNotFoundError: [Errno 44] No such file or directory: '/in/a b.txt'\n": "a b.txt",
		"FileNotFoundError: ./d/x.csv not found.\n":                                "d/x.csv",
		"model: x.dat: No such file or directory\n":                                "x.dat",
		"No such file or directory: '../x'":                                        "",
	} {
		if got := publisher.MissingPath(stderr); got != want {
			f.Errorf("%s: got %q, want %q", stderr, got, want)
		}
		f.Add(stderr)
	}
	f.Fuzz(func(t *testing.T, stderr string) {
		if name := publisher.MissingPath(stderr); name != "" && !fs.ValidPath(name) {
			t.Errorf("got %q", name)
		}
	})
}
