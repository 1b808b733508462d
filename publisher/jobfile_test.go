package publisher_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

const smallJob = `project: examples
program: train.wasm
split:
  range: {from: 0, to: 100, step: 10}
`

func parse(t *testing.T, text string) *publisher.JobFile {
	t.Helper()
	f, err := publisher.ParseJobFile([]byte(text), "job.yaml", "/home/me/digits")
	if err != nil {
		t.Fatalf("job file is refused: %v\n%s", err, text)
	}
	return f
}

func TestJobFileFillsInDefaults(t *testing.T) {
	f := parse(t, smallJob)
	const minute = task.Millis(60_000)
	if f.Name != "digits" || f.App != "train" || f.Project != "examples" || f.Seed != 0 || f.Collect != task.CollectFiles || f.Reduce != nil {
		t.Errorf("got %+v, want the folder's name, the program's app, seed 0 and files", f)
	}
	if want := (task.Check{Replicate: 2, MaxAttempts: 16}); f.Check != want {
		t.Errorf("check: got %+v, want %+v", f.Check, want)
	}
	if want := (task.Limits{Work: 1e12, Memory: 256 << 20, Output: 16 << 20, Wall: 60 * minute, Deadline: 120 * minute}); f.Limits != want {
		t.Errorf("limits: got %+v, want %+v", f.Limits, want)
	}
}

func TestJobFileReadsEverything(t *testing.T) {
	f := parse(t, `
name: my digits
project: examples
app: trainer
program: bin/train.wasm
args: ["{hidden}", 0.10, -v, yes, 2026-11-22]
inputs:
  - ./digits.csv
  - {path: more.csv, file: ../data/more.csv}
  - file: deep/er/x.bin
split:
  grid:
    rate: [0.10, 1e-3, 007]
    hidden: ["16", '32']
check: {replicate: 3, max_attempts: 20}
limits: {work: 20G, memory: 64MiB, output: 100KB, wall: 1h30m, deadline: 2d}
seed: 18446744073709551615
reduce:
  program: rank.wasm
  args: ["{level}", "{index}"]
  fan_in: 4
  limits: {memory: 1GiB}
collect: concat
slack: 1d
`)
	if f.Slack != 24*task.MinSlack {
		t.Errorf("slack: got %d ms, want a day", f.Slack)
	}
	if want := []string{"{hidden}", "0.10", "-v", "yes", "2026-11-22"}; !reflect.DeepEqual(f.Args, want) {
		t.Errorf("args: got %q, want %q", f.Args, want)
	}
	wantInputs := []publisher.InputFile{{Path: "digits.csv", File: "./digits.csv"}, {Path: "more.csv", File: "../data/more.csv"}, {Path: "deep/er/x.bin", File: "deep/er/x.bin"}}
	if !reflect.DeepEqual(f.Inputs, wantInputs) {
		t.Errorf("inputs: got %+v, want %+v", f.Inputs, wantInputs)
	}
	wantGrid := []task.Axis{{Name: "rate", Values: []string{"0.10", "1e-3", "007"}}, {Name: "hidden", Values: []string{"16", "32"}}}
	if !reflect.DeepEqual(f.Split.Grid, wantGrid) {
		t.Errorf("grid: got %+v, want %+v in that order and spelling", f.Split.Grid, wantGrid)
	}
	limits := task.Limits{Work: 20e9, Memory: 64 << 20, Output: 100_000, Wall: 90 * 60_000, Deadline: 48 * 3600_000}
	if f.Limits != limits {
		t.Errorf("limits: got %+v, want %+v", f.Limits, limits)
	}
	limits.Memory = 1 << 30
	want := publisher.ReduceFile{Program: "rank.wasm", App: "rank", Args: []string{"{level}", "{index}"}, FanIn: 4, Limits: limits}
	if f.Reduce == nil || !reflect.DeepEqual(*f.Reduce, want) {
		t.Errorf("reduce: got %+v, want %+v", f.Reduce, want)
	}
	if f.Name != "my digits" || f.App != "trainer" || f.Seed != 1<<64-1 || f.Collect != task.CollectConcat || f.Check.Replicate != 3 {
		t.Errorf("got %+v", f)
	}
}

func TestJobFileReadsBounds(t *testing.T) {
	for text, want := range map[string]uint32{
		"0.001": 1_000_000, "1e-3": 1_000_000, "0.1 %": 1_000_000, "0.1%": 1_000_000, `"1e-3"`: 1_000_000,
		"1e-6": 1000, "0.1": 100_000_000, "10 %": 100_000_000, "0.001234567": 1_234_567,
	} {
		f := parse(t, smallJob+"check: {bound: "+text+", max_attempts: 20}\n")
		if want := (task.Check{Replicate: 1, MaxAttempts: 20, Bound: want}); f.Check != want {
			t.Errorf("%s: got %+v, want %+v", text, f.Check, want)
		}
	}
}

func TestRangeSpellings(t *testing.T) {
	for _, c := range []struct {
		text string
		want task.Range
	}{
		{"{to: 1e9, step: 1_000_000}", task.Range{To: 1e9, Step: 1e6}},
		{"{from: -5, to: 1.5e3, step: 1}", task.Range{From: -5, To: 1500, Step: 1}},
		{`{from: "0", to: "100", step: 7}`, task.Range{To: 100, Step: 7}},
		{"{from: -9223372036854775808, to: 9223372036854775807, step: 9e18}", task.Range{From: -1 << 63, To: 1<<63 - 1, Step: 9e18}},
	} {
		f := parse(t, "project: p\nprogram: a.wasm\nsplit: {range: "+c.text+"}\n")
		if f.Split.Range != c.want {
			t.Errorf("%s: got %+v, want %+v", c.text, f.Split.Range, c.want)
		}
	}
}

func TestJobFileMistakes(t *testing.T) {
	const split = "split:\n  range: {to: 10, step: 1}\n"
	const head = "project: p\nprogram: a.wasm\n"
	for _, c := range []struct {
		name, text string
		want       []string // each in the error
	}{
		{"empty", "", []string{"the file is empty", "program: my-program.wasm"}},
		{"only a comment", "# nothing\n", []string{"the file is empty"}},
		{"no YAML", "project: [\n", []string{"invalid YAML"}},
		{"tabs", "split:\n\trange: 1\n", []string{"job.yaml:2: ", "indent with spaces"}},
		{"a program", "\x00asm\x01\x00\x00\x00", []string{"job.yaml: this is a program, not a job file. A job file refers to the program, like this:\n  project: my-project"}},
		{"no space behind a colon", "project:p\nprogram: a.wasm\n" + split, []string{"job.yaml:1: a space is missing after the colon; write project: p"}},
		{"a list", "- a\n", []string{"job.yaml:1: this is not a job file: found a list, expected key-value pairs"}},
		{"packages without Python", head + split + "packages: [sympy]\n", []string{"packages: this key applies only to Python"}},
		{"no program", "project: p\n" + split, []string{"no program is specified", "program: train.wasm"}},
		{"no split", head, []string{"how to split the job into tasks", "grid:", "range:", "lines:"}},
		{"typo at the top", head + split + "chek: {}\n", []string{`job.yaml:5: "chek" is not a known key; did you mean "check"?`}},
		{"typo inside", head + split + "check:\n  replicas: 2\n", []string{`job.yaml:6: "check.replicas" is not a known key; did you mean "replicate"?`}},
		{"dash for underscore", head + split + "check: {max-attempts: 2}\n", []string{`did you mean "max_attempts"?`}},
		{"no idea", head + split + "colour: red\n", []string{`"colour" is not a known key; valid keys are name, project`}},
		{"hardly any slack", head + split + "slack: 5m\n", []string{"job.yaml:5: slack: 5m is out of range; expected 1 hour to 30 days"}},
		{"twice", head + split + "seed: 1\nseed: 2\n", []string{`job.yaml:6: "seed" is given twice, first on line 5`}},
		{"twice in a grid", head + "split:\n  grid:\n    a: [1]\n    a: [2]\n", []string{`job.yaml:6: "split.grid.a" is given twice`}},
		{"wrong type", head + split + "check: {replicate: two}\n", []string{`job.yaml:5: check.replicate: found the text "two", expected a whole number, such as 2`}},
		{"a list for a number", head + split + "seed: [1]\n", []string{"seed: found a list, expected a whole number, such as 1"}},
		{"a fraction", head + "split:\n  range: {to: 10, step: 0.5}\n", []string{"split.range.step: found the number 0.5, expected a whole number"}},
		{"octal", head + "split:\n  range: {to: 010, step: 1}\n", []string{"split.range.to: found the number 010"}},
		{"too large", head + "split:\n  range: {to: 1e19, step: 1}\n", []string{"split.range.to: 1e19 is out of range"}},
		{"nothing", head + split + "args:\n", []string{"job.yaml:5: args: found nothing, expected a list, such as"}},
		{"nothing for a mapping", head + split + "limits:\n", []string{"limits: found nothing, expected a mapping"}},
		{"text for a list", head + split + "args: -v\n", []string{`args: found the text "-v", expected a list`}},
		{"one value in a grid", head + "split:\n  grid: {rate: 0.1}\n", []string{"split.grid.rate: found the number 0.1, expected a list, such as [0.02, 0.05]"}},
		{"a hole in a grid", head + "split:\n  grid: {rate: [0.1, ]}\n  lines: {}\n", []string{"exactly one of"}},
		{"null in a grid", head + "split:\n  grid: {rate: [0.1, null]}\n", []string{"split.grid.rate[1]: found nothing, expected text"}},
		{"a decimal comma in brackets", head + split + "check: {bound: 0,1 %}\n", []string{"job.yaml:5: 0,1 %: a comma separates values here; write 0.1 %"}},
		{"two splits", head + "split:\n  range: {to: 1, step: 1}\n  grid: {a: [1]}\n", []string{"expected exactly one of range, grid, table or lines"}},
		{"half a range", head + "split:\n  range: {from: 1}\n", []string{"to is missing", "step is missing"}},
		{"half of lines", head + "split:\n  lines: {file: a.txt}\n", []string{"per_task is missing; expected something like {file: data.txt, per_task: 100}"}},
		{"an empty range", head + "split:\n  range: {to: 0, step: 1}\n", []string{"job.yaml:4: split.range: the range from 0 to 0 is empty"}},
		{"no unit of memory", head + split + "limits: {memory: 64M}\n", []string{"write 64MiB (powers of 1024) or 64MB"}},
		{"memory in bytes", head + split + "limits: {memory: 512}\n", []string{"not a whole number of memory pages; add a unit, such as 512MiB"}},
		{"no unit of time", head + split + "limits: {wall: 600}\n", []string{"limits.wall: 600 has no unit", "write 600s"}},
		{"unit of work", head + split + "limits: {work: 20X}\n", []string{`"X" is not a unit of work; use k, M, G, T`}},
		{"deadline", head + split + "limits: {wall: 3h}\n", []string{"the deadline (2h) is shorter", "(wall: 3h)"}},
		{"handle", "project: My Project\nprogram: a.wasm\n" + split, []string{`job.yaml:1: project: name "My Project": expected 1 to 40 lower-case`}},
		{"app of no letters", "project: p\nprogram: ä.wasm\n" + split, []string{"cannot derive an app name", "app: train"}},
		{"collect", head + split + "collect: concatenate\n", []string{"expected files (one directory per task), concat"}},
		{"placeholder", head + split + "args: [\"{hidden}\"]\n", []string{"job.yaml:5: args[0]", "{hidden} is not known", "{from}, {to}"}},
		{"input upwards", head + split + "inputs: [../a.csv]\n", []string{"job.yaml:5: inputs[0]", "{path: a.csv, file: ../a.csv}"}},
		{"input of a name that Windows has not", head + split + "inputs: ['que?.csv']\n", []string{"as in {path: que.csv, file: 'que?.csv'}"}},
		{"input named like a device", head + split + "inputs: [con.csv]\n", []string{"as in {path: input-con.csv, file: con.csv}"}},
		{"input of a name that is no text", head + split + "inputs: ['?']\n", []string{"as in {path: input, file: '?'}"}},
		{"input with a path of Windows", head + split + "inputs: ['data\\x.csv']\n", []string{`inputs[0]: data\x.csv contains a backslash; write data/x.csv if it separates directories, or otherwise {path: x.csv, file: 'data\x.csv'}`}},
		{"input without a file", head + split + "inputs: [{path: a}]\n", []string{"inputs[0]: the file key is missing"}},
		{"input twice", head + split + "inputs: [a, ./a]\n", []string{`inputs[1]: the path "a" is used twice`}},
		{"input as a folder", head + split + "inputs: [a/b, a]\n", []string{`inputs[1]: the path "a" conflicts with "a/b"`}},
		{"alias", head + split + "args: &a [x]\ninputs: *a\n", []string{"&a is a YAML anchor", "*a is a YAML alias"}},
		{"merge", head + split + "<<: {seed: 1}\n", []string{"a key must be plain text"}},
		{"tag", head + split + "seed: !!str 1\n", []string{"!!str is a YAML tag; remove it"}},
		{"two documents", smallJob + "---\n" + smallJob, []string{"a second YAML document begins here"}},
		{"too much", "# " + strings.Repeat("x", publisher.MaxJobFile), []string{"the file is too large: 1,048,578 bytes, but the limit is 1 MiB"}},
		{"control characters", head + split + "name: \"a\\u0007\"\n", []string{`job.yaml:5: name: "a\a" contains the invisible character U+0007; remove it`}},
		{"attempts", head + split + "check: {replicate: 5, max_attempts: 3}\n", []string{"job.yaml:5: check.max_attempts: got 3; expected 5 (replicate) to 100"}},
		{"sites and a bound", head + split + "check: {bound: 1e-3, trusted_sites: yes}\n", []string{"job.yaml:5: check.trusted_sites: an error-rate bound"}},
		{"sites and a proof", head + split + "check: {proof: a.wasm, trusted_sites: yes}\n", []string{"job.yaml:5: check.trusted_sites: proofs"}},
		{"sites and compare", head + split + "check: {trusted_sites: yes}\ncompare: {numeric: {rel: 1e-9}}\n", []string{"job.yaml:5: check.trusted_sites: a comparison"}},
		{"sites without replicas", head + split + "check: {replicate: 1, trusted_sites: yes}\n", []string{"job.yaml:5: check.trusted_sites: with replicate: 1"}},
		{"nobody computes", head + split + "check: {replicate: 0}\n", []string{"job.yaml:5: check.replicate: 0 is out of range; expected 1 to 15"}},
		{"too many replicas", head + split + "check: {replicate: 99}\n", []string{"job.yaml:5: check.replicate: 99 is out of range; expected 1 to 15"}},
		{"a word for a size", head + split + "limits: {memory: lots}\n", []string{`job.yaml:5: limits.memory: found the text "lots", expected a size, such as 64MiB`}},
		{"no result may be wrong", head + split + "check:\n  bound: 0\n", []string{"job.yaml:6: check.bound: 0 is out of range; expected the fraction of results that may be wrong, such as 1e-3 or 0.1 %, from 0.000001 (1 in 1,000,000) to 0.1 (1 in 10)"}},
		{"all may be wrong", head + split + "check: {bound: 1}\n", []string{"job.yaml:5: check.bound: 1 is out of range"}},
		{"fewer than none", head + split + "check: {bound: -1e-3}\n", []string{"job.yaml:5: check.bound: -1e-3 is out of range"}},
		{"a bound in thousandths", head + split + "check: {bound: 1‰}\n", []string{`"‰" is not a valid unit for a share; expected the fraction`, "1e-3 or 0.1 %"}},
		{"a bound too fine", head + split + "check: {bound: 0.0010000001}\n", []string{"too many decimal places"}},
		{"no bound", head + split + "check: {bound: }\n", []string{"check.bound: found nothing, expected the fraction of results that may be wrong"}},
		{"two ways of checking", head + split + "check:\n  replicate: 1\n  bound: 1e-3\n", []string{"job.yaml:7: check: replicate, bound and proof are mutually exclusive"}},
		{"numbers that may differ by nothing", head + split + "compare: {numeric: {}}\n", []string{"job.yaml:5: compare.numeric: no tolerance is specified"}},
		{"less than nothing", head + split + "compare:\n  numeric: {rel: -1}\n", []string{"job.yaml:6: compare.numeric.rel: found the number -1, expected a number of at least 0"}},
		{"half a step", head + split + "compare: {numeric: {ulps: 0.5}}\n", []string{"compare.numeric.ulps: found the number 0.5, expected a whole number"}},
		{"two ways of comparing", head + split + "compare: {numeric: {abs: 1}, program: a.wasm}\n", []string{"compare: expected either numeric or program"}},
		{"another word", head + split + "compare: text\n", []string{`compare: found the text "text", expected {numeric:`}},
		{"arguments for numbers", head + split + "compare: {numeric: {abs: 1}, args: [a]}\n", []string{"compare.args: arguments apply only to compare.program"}},
		{"nothing to compare", head + split + "check: {replicate: 1}\ncompare: {numeric: {abs: 1}}\n", []string{"job.yaml:6: compare: there is nothing to compare, because each task is computed only once"}},
		{"limits of no proof", head + split + "check: {replicate: 2, limits: {work: 1G}}\n", []string{"job.yaml:5: check.limits: these limits apply to the proof program, but check.proof is not set"}},
		{"all at once", "projekt: p\nprogram: [a]\nseed: x\n" + split, []string{"job.yaml:1: ", "job.yaml:2: ", "job.yaml:3: "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := publisher.ParseJobFile([]byte(c.text), "job.yaml", "/x")
			if runtime.GOOS == "windows" && c.name == "input with a path of Windows" {
				if err != nil {
					t.Errorf("Windows refuses its own kind of path: %v", err)
				}
				return
			}
			if !errors.Is(err, publisher.ErrJobFile) {
				t.Fatalf("got %v, want a refusal", err)
			}
			for _, w := range c.want {
				if !strings.Contains(err.Error(), w) {
					t.Errorf("got  %s\nwant %s in it", err, w)
				}
			}
		})
	}
}

// Whoever mends a job file hears of all that is wrong with it in one round: of
// what it says, of what that means, and of files that are not there.
func TestLoadTellsAllMistakes(t *testing.T) {
	dir := t.TempDir()
	const text = `project: p
program: gone.wasm
args: ["{too}"]
inputs:
  - lost.csv
split:
  range: {from: 0, to: 10, step: 0}
limits: {wall: 2h, deadline: 1h}
check: {replicate: 5, max_attempts: 3}
`
	if err := os.WriteFile(filepath.Join(dir, publisher.JobFileName), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := publisher.Load(dir)
	var wrong *publisher.JobFileError
	if !errors.As(err, &wrong) {
		t.Fatalf("got %v, want a refusal", err)
	}
	var lines []int
	for _, m := range wrong.Mistakes {
		lines = append(lines, m.Line)
	}
	if want := []int{2, 3, 5, 7, 8, 9}; !reflect.DeepEqual(lines, want) {
		t.Errorf("mistakes in lines %v, want %v:\n%v", lines, want, err)
	}
}

func TestAliasBombIsRefusedAtOnce(t *testing.T) {
	var b strings.Builder
	b.WriteString("a0: &a0 [x, x, x, x, x, x, x, x, x]\n")
	for i := 1; i < 60; i++ {
		fmt.Fprintf(&b, "a%d: &a%d [%s]\n", i, i, strings.TrimSuffix(strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9), ", "))
	}
	_, err := publisher.ParseJobFile([]byte(b.String()), "job.yaml", "/x")
	if !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), "&a0 is a YAML anchor") {
		t.Errorf("got %.300v, want a refusal of anchors", err)
	}
}

func TestLoadSaysWhereItLooked(t *testing.T) {
	dir := t.TempDir()
	if _, err := publisher.Load(dir); !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), filepath.Join(dir, "job.yaml")) {
		t.Errorf("a folder without a job file: got %v, want the path that was looked for", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "job.yaml.txt"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := publisher.Load(dir); !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), "job.yaml.txt does (Windows editors often add .txt)") {
		t.Errorf("a folder with job.yaml.txt: got %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "job.yml"), []byte("project: x"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := publisher.Load(dir); !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), "job.yml: no program is specified") {
		t.Errorf("a folder with job.yml: got %v", err)
	}
	if err := os.Mkdir(filepath.Join(dir, "job.yaml"), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := publisher.Load(dir); !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("a folder named job.yaml: got %v", err)
	}
}

func TestAppNames(t *testing.T) {
	for program, want := range map[string]string{
		"train.wasm": "train", "bin/My Program v2.WASM": "my-program-v2", "a": "a", "__x__.wasm": "x", "ä.wasm": "", "": "",
		strings.Repeat("ab-", 20) + ".wasm": strings.Repeat("ab-", 13) + "a",
	} {
		got := publisher.AppName(program)
		if got != want {
			t.Errorf("%q: got %q, want %q", program, got, want)
		}
		if got != "" && task.CheckHandle(got) != nil {
			t.Errorf("%q: %q is no handle", program, got)
		}
	}
}

func TestTwoProgramsOfOneNameAreTwoApps(t *testing.T) {
	f := parse(t, smallJob+"reduce: {program: other/train.wasm}\n")
	if f.App != "train" || f.Reduce.App != "train-reduce" {
		t.Errorf("got apps %q and %q, want train and train-reduce", f.App, f.Reduce.App)
	}
}

func FuzzJobFile(f *testing.F) {
	for _, dir := range []string{"digits", "means", "primes"} {
		b, err := os.ReadFile("../examples/" + dir + "/job.yaml")
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte(smallJob + "inputs: [{path: a, file: b}]\ncollect: concat\n"))
	f.Add([]byte("project: p\nprogram: a.wasm\nsplit: {lines: {file: a.txt, per_task: 3}}\n"))
	f.Add([]byte("a: &a [*a]\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		file, err := publisher.ParseJobFile(b, "job.yaml", "/x")
		if err != nil && !errors.Is(err, publisher.ErrJobFile) {
			t.Errorf("error %v is no ErrJobFile", err)
		}
		if err == nil && (file.Project == "" || file.Program == "" || file.App == "") {
			t.Errorf("accepted without project, program or app: %+v", file)
		}
	})
}

// Two job files in one folder must not make two jobs of one name.
func TestJobFileNamesItsJob(t *testing.T) {
	for path, want := range map[string]string{
		"job.yaml": "digits", "job.yml": "digits", "/home/me/digits/job.yaml": "digits", "small.yaml": "small", "runs/large.job.yaml": "large.job", ".yaml": ".yaml",
	} {
		f, err := publisher.ParseJobFile([]byte(smallJob), path, "/home/me/digits")
		if err != nil {
			t.Fatal(err)
		}
		if f.Name != want {
			t.Errorf("%s: got the name %q, want %q", path, f.Name, want)
		}
	}
}

func TestRequirementsAreNoJobFile(t *testing.T) {
	for name, text := range map[string]string{
		"pyproject.toml":   "[project]\nname = 'lab'\ndependencies = ['six']\n",
		"requirements.txt": "six==1.17.0\n",
		"environment.yml":  "name: lab\ndependencies: [six]\n",
	} {
		_, err := publisher.ParseJobFile([]byte(text), name, "/home/me")
		if err == nil || !strings.Contains(err.Error(), "requirements: "+name) {
			t.Errorf("%s: got %v, want a job file that names it", name, err)
		}
	}
}

func TestDataIsNoJobFile(t *testing.T) {
	for name, text := range map[string]string{
		"long":  strings.Repeat("ACGTTGCA\n", publisher.MaxJobFile/8),
		"short": "ACGT\nTTTT\n",
		"fasta": ">seq a: b: c\nACGT\n\t@x\n",
	} {
		_, err := publisher.ParseJobFile([]byte(text), "seqs.txt", "/home/me")
		if err == nil || !strings.Contains(err.Error(), "this is not a job file") || !strings.Contains(err.Error(), "project: my-project") {
			t.Errorf("%s: got %v, want that this is not a job file, and how one looks", name, err)
		}
	}
}
