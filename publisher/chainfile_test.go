package publisher_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

type stepFiles map[string]string

// planChain plans a path in a folder of some files. In them, @ stands for the line that names a program. The cluster
// has one job, which is called old.
func planChain(t *testing.T, files stepFiles, path string) (*publisher.ChainPlan, error) {
	t.Helper()
	program, err := filepath.Abs("../examples/primes/count.wasm")
	dir := filepath.Join(t.TempDir(), "study")
	err = errors.Join(err, os.Mkdir(dir, 0o755))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "@", "program: "+program+"\n")), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	chain, err := publisher.LoadChain(filepath.Join(dir, path))
	if err != nil {
		return nil, err
	}
	return chain.PlanWith(t.Context(), publisher.PlanOptions{Find: func(name string) (task.JobID, error) {
		if name != "old" {
			return task.JobID{}, errors.New("no such job")
		}
		return task.JobID{7}, nil
	}})
}

func outline(p *publisher.ChainPlan) string {
	text := p.Project + "/" + p.Chain.Name + ":"
	for _, s := range p.Chain.Steps {
		text += " " + s.Name
		if s.Rounds > 0 {
			text += fmt.Sprint("*", s.Rounds, map[bool]string{true: "?"}[s.UntilEnough])
		}
		if r := s.Job.Reduce; r != nil {
			text += fmt.Sprint("/", r.FanIn)
		}
		for _, l := range s.After {
			text += map[bool]string{true: "<", false: "<<"}[l.Job.IsZero()] + l.Name
		}
	}
	return text + strings.Repeat(" !", len(p.Warnings))
}

func TestChainsAreRead(t *testing.T) {
	const reduced = "@split: {range: {to: 40, step: 1}}\nreduce:\n  @"
	for name, c := range map[string]struct {
		files      stepFiles
		path, want string
	}{
		"sorted":       {stepFiles{"a.yaml": "@after: [c, b]", "b.yml": "@after: c.YAML\nproject: p", "c.YAML": "@"}, "", "p/study: c b<c a<c<b"},
		"brought":      {stepFiles{"a.yaml": "@after: b", "b.yaml": "@", "c.yaml": "broken: ["}, "a.yaml", "/a: b a<b"},
		"job.yaml":     {stepFiles{"job.yaml": "@rounds: 3\nargs: ['{round}']", "other.yaml": "@"}, "", "/study: study*3"},
		"enough":       {stepFiles{"a.yaml": "@rounds: Until Enough", "b.yaml": "@rounds: {at_most: 5}"}, "", "/study: a*1000? b*5?"},
		"outside":      {stepFiles{"a.yaml": "@after: {data: old, b: b}", "b.yaml": "@after: old"}, "", "/study: b<<old a<<data<b"},
		"fan-in":       {stepFiles{"a.yaml": reduced, "b.yaml": reduced + "rounds: 2", "c.yaml": reduced + "  fan_in: 4\nrounds: 2"}, "", "/study: a/16 b*2/40 c*2/4"},
		"strays":       {stepFiles{"a.yaml": "@inputs: [data.yaml]", "data.yaml": "{{", "environment.yml": "name: x\nchannels: []", "._a.yaml": "\x00"}, "", "/study: a !"},
		"from Windows": {stepFiles{"a.yaml": "\ufeff@after: b\r\n", "b.yaml": "\ufeff@args: [1]\r\n"}, "", "/study: b a<b"},
	} {
		if p, err := planChain(t, c.files, c.path); err != nil || outline(p) != c.want {
			t.Errorf("%s: got %+v, %v; want %s", name, p, err, c.want)
		}
	}
}

func TestMistakesOfChainsSayWhatToDo(t *testing.T) {
	for want, files := range map[string]stepFiles{
		"c comes after a, which comes after b, which comes after c. Remove one": {"a.yaml": "@after: b", "b.yaml": "@after: c", "c.yaml": "@after: a"},
		"a.yaml:2: after: a depends on itself":                                  {"a.yaml": "@after: a"},
		"there is no prepar.yaml beside this file (did you mean prepare?)":      {"a.yaml": "@after: prepar", "prepare.yaml": "@"},
		"write Prepare instead of prepare":                                      {"a.yaml": "@after: prepare", "Prepare.yaml": "@"},
		"cannot be given an alias; write after: b":                              {"a.yaml": "@after: {data: b}", "b.yaml": "@"},
		"would have the same step name":                                         {"a.yaml": "@", "a.yml": "@"},
		"a chain belongs to one project":                                        {"a.yaml": "@project: p", "b.yaml": "@project: q"},
		"Windows editors often add .txt":                                        {"a.yaml": "@", "b.yaml.txt": "@"},
		`b.yaml:1: "progam" is not a known key`:                                 {"a.yaml": "@", "b.yaml": "progam: x\nafter: a"},
		"create it, starting like this":                                         {"environment.yml": "name: x"},
		"is not a valid step name; use a directory":                             {"previous.yaml": "@"},
		"as in {data: JOB}":                                                     {"a.yaml": "@after: ../b"},
		`a.yaml:2: after: "b" is named twice`:                                   {"a.yaml": "@after: [b, b]", "b.yaml": "@"},
		"after: found nothing":                                                  {"a.yaml": "@after:"},
		"this job has no rounds; add a line":                                    {"a.yaml": "@args: ['{round}']"},
		"rounds: 0 is out of range":                                             {"a.yaml": "@rounds: 0"},
		"expected a number such as 100, the phrase 'until enough'":              {"a.yaml": "@rounds: forever"},
		"12000 rounds in total":                                                 {"a.yaml": "@rounds: 6000", "b.yaml": "@rounds: 6000"},
		"give the parameter another name":                                       {"a.yaml": "@rounds: 2\nsplit: {grid: {round: [1, 2]}}"},
		"add after, or remove partial":                                          {"a.yaml": "@partial: yes"},
		"/in/results is reserved for the results":                               {"a.yaml": "@rounds: 2\ninputs: [results]", "results": "x"},
	} {
		if _, err := planChain(t, files, ""); !errors.Is(err, publisher.ErrJobFile) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestStepsShareTheirFiles(t *testing.T) {
	files := stepFiles{"data": "1 2 3", "0.yaml": "@inputs: [data]"}
	for i := 1; i < 1000; i++ {
		files[fmt.Sprint(i, ".yaml")] = fmt.Sprint("@inputs: [data]\nafter: ", i-1)
	}
	p, err := planChain(t, files, "")
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Blobs) != 2 || len(p.Versions) != 1 || len(p.Chain.Steps) != 1000 || p.Chain.Steps[999].Name != "999" {
		t.Errorf("got %d blobs, %d versions and %d steps, want 2, 1 and 1000 in their order", len(p.Blobs), len(p.Versions), len(p.Chain.Steps))
	}
}

func TestHowLongAChainIsKept(t *testing.T) {
	const hour = 60 * 60 * 1000
	for name, c := range map[string]struct {
		first, last string
		want        task.Millis
	}{
		"the last step says it":    {"", "keep: 2h", 2 * hour},
		"an earlier one says more": {"keep: 3h", "keep: 2h", 3 * hour},
		"only an earlier one does": {"keep: 3h", "", 0},
	} {
		p, err := planChain(t, stepFiles{"a.yaml": "@" + c.first, "b.yaml": "@after: a\n" + c.last}, "b.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if p.Keep != c.want {
			t.Errorf("%s: kept for %d ms, want %d", name, p.Keep, c.want)
		}
	}
}

func FuzzChainManifest(f *testing.F) {
	seed, err := (&publisher.ChainManifest{Format: publisher.ManifestFormat, Steps: []publisher.ManifestStep{{Name: "a", Rounds: []publisher.ManifestRound{{Job: task.JobID{1}}}}}}).Encode()
	if _, err2 := publisher.DecodeChainManifest(seed); err != nil || err2 != nil {
		f.Fatal(err, err2)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := publisher.DecodeChainManifest(b); err == nil {
			if again, err := m.Encode(); err != nil || !bytes.Equal(again, b) {
				t.Errorf("a manifest has two forms: %v\n%s\n%s", err, b, again)
			}
		}
	})
}
