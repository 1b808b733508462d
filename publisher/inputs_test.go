package publisher_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// shelf adds programs and inputs to a source.
type shelf struct {
	publisher.Source
	files map[task.Digest]string
	body  func(content string) io.Reader // may replace what is sent
	asked atomic.Int64                   // bytes
}

func newShelf(source publisher.Source) *shelf {
	s := &shelf{Source: source, files: map[task.Digest]string{}}
	s.put("", "program")
	s.put("", "reduce")
	return s
}

func (s *shelf) put(path, content string) task.Input {
	in := task.Input{Path: path, Blob: task.Sum([]byte(content)), Size: int64(len(content))}
	s.files[in.Blob] = content
	return in
}

func (s *shelf) Blob(_ context.Context, d task.Digest, _ int64) ([]byte, error) {
	return []byte(s.files[d]), nil
}

func (s *shelf) Input(_ context.Context, d task.Digest, offset int64) (io.ReadCloser, error) {
	content, ok := s.files[d]
	if !ok {
		return nil, protocol.Refuse(protocol.CodeNotFound, "no such blob")
	}
	content = content[offset:]
	s.asked.Add(int64(len(content)))
	if s.body != nil {
		return io.NopCloser(s.body(content)), nil
	}
	return io.NopCloser(strings.NewReader(content)), nil
}

func (s *shelf) Commitment(context.Context, protocol.AnnouncedCommitment) ([]byte, string, error) {
	return nil, "", errors.New("the job is public")
}

func (s *shelf) fetch(t *testing.T, j *fakeJob, dir string, o publisher.FetchOptions) *publisher.Fetched {
	t.Helper()
	f, err := publisher.Fetch(t.Context(), s, j.id, dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func blobName(content string) string { return "blobs/" + task.Sum([]byte(content)).String() }

// wantInputs compares the files in inputs/ and blobs/.
func wantInputs(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := tree(t, dir)
	maps.DeleteFunc(got, func(name, _ string) bool {
		return !strings.HasPrefix(name, "inputs") && !strings.HasPrefix(name, "blobs/")
	})
	if !maps.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestInputsKeepTheirNamesUnlessThoseAreUnsafe(t *testing.T) {
	j, dir := newFakeJob(t, 8, 8, task.CollectFiles), t.TempDir()
	s := newShelf(j)
	j.spec.Args = nil
	j.spec.Inputs = []task.Input{s.put("run.py", "script"), s.put("lib/a.py", ""), s.put("lib/b.py", ""), s.put(".git/config", "hooks"), s.put("GIT~1/config", "short")}
	j.spec.Reduce.Inputs = []task.Input{s.put("RUN.py", "another script"), s.put("lib", "not a directory"), s.put("sum.py", "sum")}
	rows := params.NewTable([]string{"file"})
	rows.MarkInputs([]task.Column{{Name: "file", Input: "row"}})
	want := map[string]string{"inputs/run.py": "script", "inputs/lib/a.py": "", "inputs/lib/b.py": "", "inputs/sum.py": "sum", "inputs/data/1.csv": "./data/1.csv"}
	unsafe := []string{"../outside", `..\outside`, "/etc/absolute", "C:/drive", "nul.txt", "run.py/below", "sheaf:aaaaaaaaaaaaaaab/0/stdout"}
	for _, name := range append(unsafe, "./data/1.csv") {
		in := s.put("", name)
		rows.Add([]string{task.Cell{Blob: in.Blob, Size: in.Size, Name: name}.String()})
	}
	if err := rows.SealFiles(); err != nil {
		t.Fatal(err)
	}
	for _, page := range rows.Blobs {
		s.put("", string(page))
	}
	j.spec.Split = task.Split{Kind: task.SplitTable, Table: &rows.Table}
	for _, content := range append(unsafe, "program", "reduce", "hooks", "short", "another script", "not a directory") {
		want[blobName(content)] = content
	}
	s.fetch(t, j, dir, publisher.FetchOptions{})
	wantInputs(t, dir, want)
	mustVerify(t, dir, publisher.VerifyOptions{})

	job, err := publisher.ReadJobFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	blobs, err := job.Inputs()
	held := map[task.Digest]string{}
	for _, b := range blobs {
		held[b.Digest] = contents(t, b)
	}
	if err != nil || !maps.Equal(held, s.files) {
		t.Errorf("the directory holds %q, want %q: %v", held, s.files, err)
	}
}

func jobWithInputs(t *testing.T) (*fakeJob, *shelf) {
	t.Helper()
	j := newFakeJob(t, 2, 0, task.CollectFiles)
	s := newShelf(j)
	j.spec.Inputs = []task.Input{s.put("prompts.txt", "a prompt"), s.put("weights.bin", strings.Repeat("0123456789", 1000))}
	return j, s
}

func TestVerifyCoversTheInputs(t *testing.T) {
	for want, change := range map[string]func(dir string){
		"inputs/prompts.txt: the file was modified":     func(dir string) { overwrite(t, dir, "inputs/prompts.txt", "a PROMPT") },
		blobName("program") + ": the file was modified": func(dir string) { overwrite(t, dir, blobName("program"), "longer program") },
		"job.yaml: the file was modified":               func(dir string) { overwrite(t, dir, "job.yaml", "program: other.wasm") },
		"inputs/more.py: the file is not part":          func(dir string) { overwrite(t, dir, "inputs/more.py", "") },
		"inputs/weights.bin: it is missing":             func(dir string) { _ = os.Remove(filepath.Join(dir, "inputs", "weights.bin")) },
	} {
		j, s := jobWithInputs(t)
		dir := t.TempDir()
		s.fetch(t, j, dir, publisher.FetchOptions{})
		change(dir)
		wantProblem(t, dir, publisher.VerifyOptions{}, want)
	}
}

func TestAFetchSucceedsWithoutInputsThatAreGone(t *testing.T) {
	j, s := jobWithInputs(t)
	dir, want := t.TempDir(), []string{"inputs/weights.bin"}
	delete(s.files, j.spec.Inputs[1].Blob)
	if f, r := s.fetch(t, j, dir, publisher.FetchOptions{}), mustVerify(t, dir, publisher.VerifyOptions{}); !slices.Equal(f.Manifest.Inputs.Missing, want) || !slices.Equal(r.MissingInputs, want) {
		t.Errorf("the fetch misses %q, and verifying misses %q; want %q", f.Manifest.Inputs.Missing, r.MissingInputs, want)
	}
	clear(s.files)
	if f := s.fetch(t, j, dir, publisher.FetchOptions{}); !slices.Equal(f.Manifest.Inputs.Missing, want) {
		t.Errorf("a later fetch misses %q, although the directory had the others", f.Manifest.Inputs.Missing)
	}
}

func TestInputsCanBeLeftOut(t *testing.T) {
	j, s := jobWithInputs(t)
	dir := t.TempDir()
	s.fetch(t, j, dir, publisher.FetchOptions{WithoutInputs: true})
	wantInputs(t, dir, nil)

	overwrite(t, dir, "job.yaml", "the user's own")
	if _, err := publisher.Fetch(t.Context(), s, j.id, dir, publisher.FetchOptions{}); !errors.Is(err, publisher.ErrFolder) {
		t.Errorf("with a job file in the way: %v", err)
	}
	if err := os.Remove(filepath.Join(dir, "job.yaml")); err != nil {
		t.Fatal(err)
	}
	s.fetch(t, j, dir, publisher.FetchOptions{})
	s.fetch(t, j, dir, publisher.FetchOptions{WithoutInputs: true})
	if r := mustVerify(t, dir, publisher.VerifyOptions{}); r.Manifest.Inputs == nil || r.Manifest.Inputs.Files != 3 {
		t.Errorf("the inputs of the earlier fetch are now %+v", r.Manifest.Inputs)
	}
}

func TestAnInterruptedInputIsContinued(t *testing.T) {
	j, s := jobWithInputs(t)
	j.spec.Inputs = j.spec.Inputs[1:]
	delete(s.files, j.spec.Program) // so that only one download runs
	dir := t.TempDir()
	s.body = func(content string) io.Reader {
		return io.MultiReader(strings.NewReader(content[:9000]), iotest.ErrReader(errNetwork))
	}
	if _, err := publisher.Fetch(t.Context(), s, j.id, dir, publisher.FetchOptions{}); !errors.Is(err, errNetwork) {
		t.Fatalf("got %v", err)
	}
	s.body = nil
	s.asked.Store(0)
	s.fetch(t, j, dir, publisher.FetchOptions{})
	s.fetch(t, j, dir, publisher.FetchOptions{})
	if s.asked.Load() != 1001 {
		t.Errorf("%d more bytes were downloaded, want the last 1,001", s.asked.Load())
	}
	mustVerify(t, dir, publisher.VerifyOptions{})
}

func TestAWrongInputIsNotKept(t *testing.T) {
	j, s := jobWithInputs(t)
	dir := t.TempDir()
	s.body = func(content string) io.Reader {
		return strings.NewReader(strings.ReplaceAll(content, "prompt", "forged"))
	}
	_, err := publisher.Fetch(t.Context(), s, j.id, dir, publisher.FetchOptions{})
	if kept := slices.Collect(maps.Values(tree(t, dir))); !errors.Is(err, publisher.ErrAnswer) || slices.Contains(kept, "a forged") {
		t.Fatalf("got %v, and the files %.20q", err, kept)
	}
	s.body = nil
	s.fetch(t, j, dir, publisher.FetchOptions{})
	mustVerify(t, dir, publisher.VerifyOptions{})
}

func TestAChainStoresItsInputsOnce(t *testing.T) {
	c, dir := newFakeChain(t), t.TempDir()
	s := newShelf(c)
	c.chain.Steps[0].Job.Inputs = []task.Input{s.put("data.csv", "data")}
	c.reads(1, nil)
	c.reads(2, &c.rounds[0].levels[1][0])
	c.reads(3, &c.rounds[1].levels[1][0])
	if _, err := publisher.FetchChain(t.Context(), s, c.chainView(), &c.chain, dir, publisher.FetchOptions{}); err != nil {
		t.Fatal(err)
	}
	wantInputs(t, dir, map[string]string{"inputs/data.csv": "data", blobName("program"): "program", blobName("reduce"): "reduce"})
	if want := int64(len("data" + "program" + "reduce")); s.asked.Load() != want {
		t.Errorf("%d bytes were downloaded, want %d", s.asked.Load(), want)
	}
	knownIn(t, dir)
	overwrite(t, dir, "inputs/data.csv", "more")
	if _, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{}); !errors.Is(err, publisher.ErrNotVerified) {
		t.Errorf("with a changed input: %v", err)
	}
}
