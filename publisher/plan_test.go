package publisher_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// program is the smallest one that volunteers run: it does nothing.
var program = []byte("\x00asm\x01\x00\x00\x00" +
	"\x01\x04\x01\x60\x00\x00" + // a type: () -> ()
	"\x03\x02\x01\x00" + // a function of it
	"\x05\x03\x01\x00\x01" + // a memory of one page
	"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x00" +
	"\x0a\x04\x01\x02\x00\x0b")

// withNote is a program with a custom section, as debug builds have.
func withNote(note string) []byte {
	section := append([]byte{4}, []byte("note"+note)...)
	return append(binary.AppendUvarint(append(bytes.Clone(program), 0), uint64(len(section))), section...)
}

// jobFolder makes a folder with files in it.
func jobFolder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func plan(dir string) (*publisher.Plan, error) {
	f, err := publisher.Load(dir)
	if err != nil {
		return nil, err
	}
	return f.Plan(context.Background())
}

func mustPlan(t *testing.T, dir string) *publisher.Plan {
	t.Helper()
	p, err := plan(dir)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// checkBlobs opens every blob, twice, and compares it with its digest.
func checkBlobs(t *testing.T, p *publisher.Plan) map[task.Digest][]byte {
	t.Helper()
	all := map[task.Digest][]byte{}
	for i := range p.Blobs {
		b := &p.Blobs[i]
		if all[b.Digest] != nil {
			t.Errorf("%s is listed twice", b.What)
		}
		for range 2 {
			r, err := b.Open(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", b.What, err)
			}
			content, err := io.ReadAll(r)
			if err != nil || r.Close() != nil {
				t.Fatalf("%s: %v", b.What, err)
			}
			if task.Sum(content) != b.Digest || int64(len(content)) != b.Size {
				t.Errorf("%s: its %d bytes have digest %s, want %d and %s", b.What, len(content), task.Sum(content), b.Size, b.Digest)
			}
			all[b.Digest] = content
		}
	}
	return all
}

func TestExamplesPlan(t *testing.T) {
	for _, e := range []struct {
		dir, app, reduce string
		tasks            uint64
		blobs            int
	}{{"digits", "train", "rank", 72, 3}, {"primes", "count", "sum", 50, 2}} {
		t.Run(e.dir, func(t *testing.T) {
			p := mustPlan(t, filepath.Join("..", "examples", e.dir))
			if p.Project != "examples" || p.Spec.Name != e.dir || p.Spec.Count(0) != e.tasks || p.Spec.Levels() != 3 {
				t.Errorf("got project %q, job %q, %d tasks, %d levels, want examples, %q, %d, 3",
					p.Project, p.Spec.Name, p.Spec.Count(0), p.Spec.Levels(), e.dir, e.tasks)
			}
			want := []publisher.Version{
				{App: e.app, Program: p.Spec.Program, Meter: wasm.BaseMeter},
				{App: e.reduce, Program: p.Spec.Reduce.Program, Meter: wasm.BaseMeter},
			}
			if len(p.Versions) != 2 || p.Versions[0] != want[0] || p.Versions[1] != want[1] {
				t.Errorf("versions: got %v, want %v", p.Versions, want)
			}
			if blobs := checkBlobs(t, p); len(blobs) != e.blobs || blobs[p.Spec.Program] == nil || blobs[p.Spec.Reduce.Program] == nil {
				t.Errorf("got %d blobs, want %d, with both programs", len(blobs), e.blobs)
			}
			if _, err := protocol.DecodeSpec(protocol.EncodeSpec(&p.Spec)); err != nil {
				t.Errorf("a coordinator would refuse it: %v", err)
			}
		})
	}
}

func TestPlanShipsTheStrippedProgram(t *testing.T) {
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\nsplit: {range: {to: 10, step: 1}}\nreduce: {program: b.wasm}\n",
		"a.wasm":   string(withNote("debug build of a")), "b.wasm": string(program),
	})
	p := mustPlan(t, dir)
	if p.Spec.Program != task.Sum(program) || p.Spec.Reduce.Program != p.Spec.Program {
		t.Errorf("got programs %s and %s, want twice the digest without custom sections, %s", p.Spec.Program, p.Spec.Reduce.Program, task.Sum(program))
	}
	if len(p.Versions) != 1 || len(checkBlobs(t, p)) != 1 {
		t.Errorf("got versions %v and %d blobs, want one of each: it is the same program", p.Versions, len(p.Blobs))
	}
}

// A job whose file does not say how results are checked gets a bound once it has
// enough tasks for that to pay.
func TestPlanChoosesHowResultsAreChecked(t *testing.T) {
	twice, bound := task.Check{Replicate: 2, MaxAttempts: 16}, task.Check{Replicate: 1, MaxAttempts: 16, Bound: 1_000_000}
	for _, c := range []struct {
		program, tasks, check string
		want                  task.Check
	}{
		{"a.wasm", "50", "", twice},
		{"a.wasm", "100_000", "", twice}, // its default sample could not show the bound
		{"a.wasm", "110_000", "", bound},
		{"a.wasm", "1e9", "{}", bound},
		{"a.wasm", "1e9", "{max_attempts: 30}", task.Check{Replicate: 1, MaxAttempts: 30, Bound: 1_000_000}},
		{"a.wasm", "1e9", "{trusted_sites: true}", task.Check{Replicate: 2, MaxAttempts: 16, TrustedSites: true}},
		{"a.wasm", "1e9", "{replicate: 2}", twice},
		{"a.wasm", "50", "{bound: 1e-3}", bound},
		{"native", "1e9", "", twice},
	} {
		text := "project: p\nprogram: " + c.program + "\nsplit: {range: {to: " + c.tasks + ", step: 1}}\n"
		if c.check != "" {
			text += "check: " + c.check + "\n"
		}
		p := mustPlan(t, jobFolder(t, map[string]string{"job.yaml": text, "a.wasm": string(program), "native": string(greeter.Hello(task.MeterLinuxAMD64))}))
		if p.Spec.Check != c.want {
			t.Errorf("%s, %s tasks, check %q: got %+v, want %+v", c.program, c.tasks, c.check, p.Spec.Check, c.want)
		}
	}
}

// An executable is shipped in an image for its architecture.
func TestPlanNative(t *testing.T) {
	hello := greeter.Hello(task.MeterLinuxARM64)
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: hello\nsplit: {range: {to: 10, step: 1}}\nreduce: {program: b.wasm}\n",
		"hello":    string(hello), "b.wasm": string(program),
	})
	p := mustPlan(t, dir)
	if len(p.Spec.Image.Layers) != 1 || p.Spec.Meter != task.MeterImage2ARM64 || p.Spec.Reduce.Meter != wasm.BaseMeter {
		t.Errorf("got program %s with meter %d, and %d for the reduction", p.Spec.Program, p.Spec.Meter, p.Spec.Reduce.Meter)
	}
	if len(p.Versions) != 2 || p.Versions[0].Meter != task.MeterImage2ARM64 || p.Versions[1].Meter != wasm.BaseMeter {
		t.Errorf("got versions %v", p.Versions)
	}
	dir = jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: hello\nsplit: {range: {to: 10, step: 1}}\n", "hello": string(hello[:100]),
	})
	f, err := publisher.Load(dir)
	if err == nil {
		_, err = f.Plan(t.Context())
	}
	if !errors.Is(err, publisher.ErrProgram) || !errors.Is(err, native.ErrProgram) {
		t.Errorf("half a program: got %v, want ErrProgram", err)
	}
}

func TestProgramMayBeLargeBeforeItIsStripped(t *testing.T) {
	dir := jobFolder(t, map[string]string{"a.wasm": string(withNote(strings.Repeat("x", 33<<20))), "b.wasm": "int main() {}"})
	p, err := publisher.BuildProgram(filepath.Join(dir, "a.wasm"), task.MaxMemory)
	if err != nil || !bytes.Equal(p.Module, program) {
		t.Errorf("with 33 MiB of debug information: got %+v, %v; want the %d bytes without", p, err, len(program))
	}
	if _, err := publisher.BuildProgram(filepath.Join(dir, "b.wasm"), task.MaxMemory); !errors.Is(err, publisher.ErrProgram) || !errors.Is(err, wasm.ErrNotWasm) {
		t.Errorf("no WebAssembly: got %v, want ErrProgram and ErrNotWasm", err)
	}
	if _, err := publisher.BuildProgram(filepath.Join(dir, "c.wasm"), task.MaxMemory); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: got %v, want fs.ErrNotExist", err)
	}
}

func TestPlanLines(t *testing.T) {
	var text strings.Builder
	for i := range 2500 {
		fmt.Fprintf(&text, "line %d\r\n", i)
	}
	dir := jobFolder(t, map[string]string{
		"job.yaml":    "project: p\nprogram: a.wasm\ninputs: [d/a.txt, {path: b.txt, file: d/a.txt}]\nsplit: {lines: {file: d/lines.txt, per_task: 2}}\n",
		"a.wasm":      string(program),
		"d/a.txt":     "shared",
		"d/lines.txt": text.String(),
	})
	p := mustPlan(t, dir)
	l := &p.Spec.Split.Lines
	if l.Path != "d/lines.txt" || l.Tasks != 1250 || l.Size != int64(text.Len()-2500) || l.PerTask != 2 {
		t.Fatalf("got %+v, want 1250 tasks of d/lines.txt without its carriage returns", l)
	}
	blobs := checkBlobs(t, p)
	if len(blobs) != 6 {
		t.Errorf("got %d blobs, want 6: program, input, lines, two pages, the list", len(blobs))
	}
	err := indexing.CheckLines(t.Context(), l, bytes.NewReader(blobs[l.Blob]), func(n uint64) ([]byte, error) {
		d, err := task.PageDigest(blobs[l.Index], n)
		return blobs[d], err
	})
	if err != nil {
		t.Errorf("a coordinator would refuse the index: %v", err)
	}
	if in := p.Spec.Inputs; len(in) != 2 || in[0].Path != "d/a.txt" || in[1].Path != "b.txt" || in[0].Blob != in[1].Blob {
		t.Errorf("inputs: got %+v", in)
	}
}

func TestPlanRefuses(t *testing.T) {
	const job = "project: p\nprogram: a.wasm\nsplit: {range: {to: 10, step: 1}}\n"
	needs := "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x02\x0b\x01\x03env\x03foo\x00\x00" +
		"\x03\x02\x01\x00\x05\x03\x01\x00\x01\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x01\x0a\x04\x01\x02\x00\x0b"
	lines := "project: p\nprogram: a.wasm\nsplit: {lines: {file: l.txt, per_task: 1}}\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		is    error
		want  []string
	}{
		{"no program", map[string]string{"job.yaml": job}, fs.ErrNotExist, []string{"job.yaml:2: program: cannot find ", `a.wasm; the path "a.wasm" is relative to the job file's directory`}},
		{"a folder", map[string]string{"job.yaml": job, "a.wasm/x": ""}, nil, []string{"program: ", "it is a directory, not a file"}},
		{"not WebAssembly", map[string]string{"job.yaml": job, "a.wasm": "int main() {}"}, wasm.ErrNotWasm, []string{"job.yaml:2: program: \"a.wasm\" cannot be run by volunteers: not a WebAssembly core module"}},
		{"an import", map[string]string{"job.yaml": job, "a.wasm": needs}, wasm.ErrImport, []string{"job.yaml:2: program:", "foo"}},
		{"reduction", map[string]string{"job.yaml": job + "reduce:\n  program: b.wasm\n", "a.wasm": string(program), "b.wasm": "x"}, wasm.ErrNotWasm, []string{"job.yaml:5: reduce.program:"}},
		{"no input", map[string]string{"job.yaml": job + "inputs: [in/x.csv]\n", "a.wasm": string(program)}, fs.ErrNotExist, []string{"job.yaml:4: inputs[0]: cannot find ", filepath.Join("in", "x.csv")}},
		{"no absolute input", map[string]string{"job.yaml": job + "inputs: [{path: x, file: /no/such}]\n", "a.wasm": string(program)}, fs.ErrNotExist, []string{"inputs[0]: cannot find", "such"}},
		{"empty lines", map[string]string{"job.yaml": lines, "a.wasm": string(program), "l.txt": ""}, indexing.ErrLines, []string{"job.yaml:3: split.lines.file", "it is empty"}},
		{"UTF-16", map[string]string{"job.yaml": lines, "a.wasm": string(program), "l.txt": "\xff\xfea\x00\n\x00"}, indexing.ErrLines, []string{"UTF-16", "UTF-8"}},
		{"no lines", map[string]string{"job.yaml": lines, "a.wasm": string(program)}, fs.ErrNotExist, []string{"split.lines.file: cannot find"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := plan(jobFolder(t, c.files))
			if !errors.Is(err, publisher.ErrJobFile) || c.is != nil && !errors.Is(err, c.is) {
				t.Fatalf("got %v, want ErrJobFile and %v", err, c.is)
			}
			for _, w := range c.want {
				if !strings.Contains(err.Error(), w) {
					t.Errorf("got  %s\nwant %s in it", err, w)
				}
			}
		})
	}
}

func TestPlanRefusesInputsThatNoSandboxHolds(t *testing.T) {
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\ninputs: [a, b]\nsplit: {range: {to: 10, step: 1}}\n", "a.wasm": string(program), "a": "a",
	})
	huge, err := os.Create(filepath.Join(dir, "b"))
	if err != nil {
		t.Fatal(err)
	}
	defer huge.Close()
	if err := huge.Truncate(2 << 30); err != nil {
		t.Skipf("needs a file system with sparse files: %v", err)
	}
	if _, err := plan(dir); err == nil || !strings.Contains(err.Error(), `job.yaml:3: inputs[1]: with "b", the inputs total 2,147,483,649 bytes, but the limit is 2 GiB`) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestChangedFilesAreNotUploaded(t *testing.T) {
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\ninputs: [in.txt]\nsplit: {lines: {file: l.txt, per_task: 1}}\n",
		"a.wasm":   string(program), "in.txt": "input", "l.txt": "a\nb\nc\n",
	})
	p := mustPlan(t, dir)
	for name, content := range map[string]string{"in.txt": "Input", "l.txt": "a\nb\nd\n"} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range p.Blobs {
		b := &p.Blobs[i]
		_, err := b.Open(t.Context())
		ofFile := !strings.HasPrefix(b.What, "program") && !strings.Contains(b.What, "index")
		if errors.Is(err, publisher.ErrFileChanged) != ofFile {
			t.Errorf("%s: got %v, want ErrFileChanged: %t", b.What, err, ofFile)
		}
	}
}

// TestPagesNoticeAChangeThatTimesHide changes lines behind the back of the
// file's time and size.
func TestPagesNoticeAChangeThatTimesHide(t *testing.T) {
	inMemory := strings.Repeat("x\n", 256*task.LinesPerPage)
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\nsplit: {lines: {file: l.txt, per_task: 1}}\n", "a.wasm": string(program), "l.txt": inMemory + "a\nb\nc\n",
	})
	path := filepath.Join(dir, "l.txt")
	when := time.Unix(1e9, 0)
	if err := os.Chtimes(path, when, when); err != nil {
		t.Fatal(err)
	}
	p := mustPlan(t, dir)
	if err := os.WriteFile(path, []byte(inMemory+"a\nb\nd\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, when, when); err != nil {
		t.Fatal(err)
	}
	last := p.Blobs[slices.IndexFunc(p.Blobs, func(b publisher.Blob) bool { return strings.HasPrefix(b.What, "page 256") })]
	if _, err := last.Open(t.Context()); !errors.Is(err, publisher.ErrFileChanged) {
		t.Errorf("%s: got %v, want ErrFileChanged", last.What, err)
	}
}

func TestPlanEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	f, err := publisher.Load("../examples/digits")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Plan(ctx); !errors.Is(err, context.Canceled) || errors.Is(err, publisher.ErrJobFile) {
		t.Errorf("got %v, want the context's end and no complaint about the file", err)
	}
}

// Names may be spelled in other bytes on the disk, as on one that a Mac has written.
func TestPlanFindsNamesInOtherBytes(t *testing.T) {
	const one, two = "caf\u00e9", "cafe\u0301"
	job := fmt.Sprintf("project: p\napp: a\nprogram: %s.wasm\ninputs: [%s/a.csv]\nsplit: {lines: {file: %s.csv, per_task: 1}}\n", one, two, one)
	p := mustPlan(t, jobFolder(t, map[string]string{"job.yaml": job, two + ".wasm": string(program), one + "/a.csv": "a", two + ".csv": "1\n"}))
	if in, l := p.Spec.Inputs[0], p.Spec.Split.Lines; in.Path != two+"/a.csv" || l.Path != one+".csv" {
		t.Errorf("tasks find %+q and %+q, want them as the job file spells them", in.Path, l.Path)
	}
	job = fmt.Sprintf("project: p\nprogram: a.wasm\ninputs: [{path: %s, file: a}, {path: %s, file: b}]\nsplit: {range: {to: 1, step: 1}}\n", one, two)
	if _, err := plan(jobFolder(t, map[string]string{"job.yaml": job, "a.wasm": string(program), "a": "a", "b": "b"})); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("job.yaml:3: inputs[1]: the path %q differs from another input's", two)) {
		t.Errorf("two inputs of one name: got %v", err)
	}
}

// What a job file says can be meant otherwise than it is read. It is read as it ever was, and its author is told.
func TestPlanTellsDoubts(t *testing.T) {
	for rate, want := range map[string]string{
		"[0.5, 1.5]":                    "",
		"[1, 2, 1.0]":                   "job.yaml:5: split.grid.rate: equal numbers are one value, so Sheaf reads 1.0 as 1",
		`["1", "1.0"]`:                  "",
		"[10:20]":                       "job.yaml:5: split.grid.rate: [10:20] is a single value; for a range, write 10..20",
		"[1-5]":                         `job.yaml:5: split.grid.rate: "1-5" is a single value; for a range`,
		"[0,5]":                         "job.yaml:5: 0,5 is read as two values; write 0.5",
		`["0,5", "1,5"]`:                "job.yaml:5: split.grid.rate: 0,5 is passed to the program with its comma; write 0.5",
		"\n      - 0,5\n      - 1,5":    "job.yaml:6: split.grid.rate: 0,5 is passed to the program with its comma; write 0.5",
		"\n      - 16,32\n      - 8,16": "job.yaml:6: split.grid.rate: 16,32 is passed to the program with its comma",
	} {
		p := mustPlan(t, jobFolder(t, map[string]string{
			"job.yaml": "project: p\nprogram: a.wasm\nsplit:\n  grid:\n    rate: " + rate + "\n", "a.wasm": string(program),
		}))
		if all := strings.Join(p.Warnings, "\n"); len(p.Warnings) > 1 || (all == "") != (want == "") || !strings.Contains(all, want) {
			t.Errorf("%s: got %q, want %q", rate, all, want)
		}
	}
}

func TestPlanStandardInput(t *testing.T) {
	const byRange, byLines = "split: {range: {to: 2, step: 1}}\n", "split: {lines: {file: data/a.txt, path: part, per_task: 1}}\n"
	for _, c := range []struct {
		keys, stdin string
		inputs      int // of a task
		mistake     string
	}{
		{byLines + "stdin: data/a.txt", "part", 1, ""},
		{byLines + "stdin: part", "part", 1, ""},
		{byRange + "inputs: [{path: b, file: data/a.txt}]\nstdin: /in/b", "b", 1, ""},
		{byRange + "inputs: [{path: b, file: data/a.txt}]\nstdin: ./data/a.txt", "b", 1, ""},
		{byRange + "stdin: data/a.txt", "data/a.txt", 1, ""},
		{byLines + "stdin: c.txt", "c.txt", 2, ""},
		{byRange + "stdin: gone.txt", "", 0, "stdin: cannot find"},
		{byRange + "stdin: data", "", 0, `stdin: "data"`},
		{byRange + "stdin: [c.txt]", "", 0, "stdin: "},
	} {
		p, err := plan(jobFolder(t, map[string]string{
			"job.yaml": "program: p.wasm\n" + c.keys, "p.wasm": string(program), "data/a.txt": "1\n2\n", "c.txt": "3\n",
		}))
		if c.mistake != "" || err != nil {
			if err == nil || c.mistake == "" || !strings.Contains(err.Error(), c.mistake) {
				t.Errorf("%s: %v, want %q", c.keys, err, c.mistake)
			}
			continue
		}
		inputs := len(p.Spec.Inputs)
		if p.Spec.Split.Kind == task.SplitLines {
			inputs++
		}
		if p.Spec.Stdin != c.stdin || inputs != c.inputs {
			t.Errorf("%s: standard input is %q among %d inputs, want %q among %d", c.keys, p.Spec.Stdin, inputs, c.stdin, c.inputs)
		}
	}
}
