package publisher_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

func TestArgumentsThatNameLocalFiles(t *testing.T) {
	wine.Lacks(t, "python3")
	const options = "p = ArgumentParser()\np.add_argument('-s', '--save-to')\np.add_argument('--config', default='b.txt')\na = p.parse_args()\n"
	dir := jobFolder(t, map[string]string{
		"plain.py": "", "a.txt": "", "b.txt": "", ".hidden": "", "data/1.csv": "12", "data/2.csv": "345", "t.csv": "f\nx\na.txt\n", "c.wasm": "",
		"writes.py": "open(sys.argv[1], 'w')", "options.py": options + "open(a.save_to, 'w'); exists(a.config)",
		"click.py": "@click.option('-c', '--config', default='b.txt')\n@click.option('--out', default='a.txt')\ndef f(config, out): pass",
		"typed.py": "B = 'b.txt'\ndef f(a=typer.Option('a.txt'), *, b=Path(B)): pass",
		"c.json":   `{"dir":"data", "out": "a.txt"}`,
		"both.py":  "def f(d): library.scan(d); open(d + '/n', 'w')\nf(sys.argv[1])",
	})
	for line, want := range map[string]string{
		"plain.py -- --config a.txt":     "an argument or a variable may refer to a.txt, which tasks do not get; if they need a.txt, add --input a.txt",
		"plain.py -- --config=./a.txt":   "refer to a.txt,",
		"c.wasm -- a.txt,b.txt @.hidden": "refer to a.txt, b.txt, .hidden,",
		"plain.py f=a.txt,b.txt +a.txt":  "refer to b.txt,",
		"plain.py --table t.csv":         "refer to a.txt,",
		"plain.py i=1,3 -- data/{i}.csv": "add --input data/1.csv; for all of data (2 files, 5 B), add --input data",
		"plain.py data/":                 "data (2 files, 5 B), add --input data",
		"both.py data":                   "refer to data,",

		"plain.py " + filepath.Join(dir, "a.txt"):                          "add --input a.txt. Then refer to it as a.txt",
		"plain.py " + filepath.Join(dir, "data", "1.csv") + " +data/1.csv": "is an input, so refer to it as data/1.csv",
		"plain.py " + filepath.Join(dir, "data") + " +data/1.csv":          "is an input, so refer to it as data",

		"options.py -- -s a.txt": "a default in the code may refer to b.txt,",
		"click.py":               "a default in the code may refer to b.txt,",
		"typed.py":               "refer to a.txt, b.txt,",
		"plain.py +c.json":       "a setting in c.json may refer to data,",

		"plain.py i=1 -- data/{i}.csv +data/1.csv": "",
		"plain.py data /in/data . x +data":         "",
		"plain.py -- --out a.txt":                  "",
		"click.py -- -c x":                         "",
		"click.py +b.txt":                          "",
		"plain.py +c.json data":                    "",
		"writes.py a.txt":                          "",
		"options.py -- -s a.txt --config x":        "",
	} {
		command, inputs, _ := strings.Cut(line, " +")
		command, table, _ := strings.Cut(command, " --table ")
		before, after, _ := strings.Cut(command, " -- ")
		words := strings.Fields(before)
		f, err := publisher.CommandLine{Program: words[0], Args: words[1:], Flags: strings.Fields(after), Table: table, Inputs: strings.Fields(inputs)}.JobFile(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		_, warnings := f.OutputDirs(t.Context(), strings.Fields(inputs))
		if got := strings.Join(warnings, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestAdviceAboutMissingFiles(t *testing.T) {
	f, err := publisher.CommandLine{Program: "s.py"}.JobFile(t.Context(), jobFolder(t, map[string]string{"s.py": "", "settings": "", "data/1": ""}))
	if err != nil {
		t.Fatal(err)
	}
	const missing = "\nFileNotFoundError: [Errno 44] No such file or directory: 'data/1'\n"
	for stderr, want := range map[string]string{
		"Exception: No such config file: /out/settings\n":    "--input settings",
		"cannot load 'data/1'.":                              "--input data",
		`File "/in/s.py", line 1: open(name)` + missing:      "--input data",
		`File "/in/s.py", line 1: open(name, "w")` + missing: "--mkdir data",
		"data/1: No such file or directory":                  "--mkdir data",
		"s.py: error: bad data":                              "",
		"loaded settings\nZeroDivisionError":                 "",
	} {
		if got := f.MissingAdvice(stderr, nil); !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", stderr, got, want)
		}
	}
}

func TestAdviceAboutFilesMissingOnACluster(t *testing.T) {
	dir := jobFolder(t, map[string]string{"settings": "", "given": "", "data/1": ""})
	spec := &task.JobSpec{Inputs: []task.Input{{Path: "given"}}}
	for stderr, want := range map[string]string{
		"data/1: No such file or directory":    "for all of data (1 file",
		"cannot load 'settings'":               "--input settings",
		"../data/1: No such file or directory": "outside the working directory",
		"far/1: No such file or directory":     "reads far/1, add it with --input.\nTasks start without the directory far",
		"cannot load 'given'":                  "",
	} {
		if got := publisher.InputAdvice(spec, dir, stderr); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", stderr, got, want)
		}
	}
}

func TestReadingAScriptCanBeCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := (publisher.CommandLine{Program: "s.py"}).JobFile(ctx, jobFolder(t, map[string]string{"s.py": ""})); !errors.Is(err, ctx.Err()) {
		t.Errorf("got %v", err)
	}
}

func TestPlanOfModules(t *testing.T) {
	wine.Lacks(t, "python3")
	dir := jobFolder(t, map[string]string{
		"p/__init__.py": "", "p/__main__.py": "from . import fit", "p/fit.py": "p = ArgumentParser()\np.add_argument('--n')",
		"src/q/run.py": "", "flat/__main__.py": "import near", "flat/near.py": "", "c.wasm": string(numeric.Program()),
	})
	const p = `_run_module_as_main("p") --n={n}] [p/__init__.py p/__main__.py p/fit.py]`
	for _, c := range []struct{ program, module, want string }{
		{"", "p", p},
		{"p/__main__.py", "", p},
		{"", "p.fit", `("p.fit") --n={n}] [p/__init__.py p/fit.py]`},
		{"", "q.run", "[q/run.py]"},
		{"flat/__main__.py", "", "[/in/__main__.py {n}] [__main__.py near.py]"},
		{"", "gone", "there is neither gone.py nor gone/__main__.py"},
		{"", "p/fit.py", "not the name of a module"},
		{"p/fit.py", "q.fit", "correct one of them"},
	} {
		f, err := publisher.CommandLine{Program: c.program, Module: c.module, Args: []string{"n=1,2"}, Runtime: "c.wasm"}.JobFile(t.Context(), dir)
		var plan *publisher.Plan
		if err == nil {
			plan, err = f.Plan(t.Context())
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = signedAs(&plan.Spec)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
