package publisher_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// planList plans a job over one list, and returns what each task reads of it. The index is
// checked as coordinators check it.
func planList(t *testing.T, text, split string) (*publisher.Plan, []string, error) {
	t.Helper()
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\nsplit: {lines: {file: list.csv, " + split + "}}\n", "a.wasm": string(program), "list.csv": text,
	})
	p, err := plan(dir)
	if err != nil {
		return nil, nil, err
	}
	blobs, l := checkBlobs(t, p), &p.Spec.Split.Lines
	page := func(n uint64) ([]byte, error) {
		d, err := task.PageDigest(blobs[l.Index], n)
		return blobs[d], err
	}
	if err := indexing.CheckLines(t.Context(), l, bytes.NewReader(blobs[l.Blob]), page); err != nil {
		t.Errorf("%q: a coordinator refuses the index: %v", clip(text), err)
	}
	var tasks []string
	for i := range l.Tasks {
		b, err := page(p.Spec.PageOf(0, i))
		if err != nil {
			t.Fatal(err)
		}
		made, err := p.Spec.Task(task.JobID{}, 0, i, b)
		if err != nil {
			t.Fatal(err)
		}
		in := made.Inputs[0]
		tasks = append(tasks, string(blobs[l.Blob][in.Offset:in.Offset+in.Length]))
	}
	return p, tasks, nil
}

func clip(s string) string { return s[:min(len(s), 100)] }

// TestLists is what tasks get of lists as people save them.
func TestLists(t *testing.T) {
	for _, c := range []struct {
		name, text, split string
		want              []string
		warning           string // part of the one that there is; "": none
	}{
		{"clean", "id\n1\n2\n", "per_task: 1", []string{"id\n", "1\n", "2\n"}, ""},
		{"no newline at the end", "1\n2", "per_task: 1", []string{"1\n", "2"}, ""},
		{"a byte-order mark", "\ufeffid\n1\n", "per_task: 1", []string{"id\n", "1\n"}, ""},
		{"of Windows", "id\r\nä\r\n2\r\n", "per_task: 2", []string{"id\nä\n", "2\n"}, ""},
		{"of Windows, without the last end", "1\r\n2", "per_task: 1", []string{"1\n", "2"}, ""},
		{"of Windows, written as text by a program", "1\r\r\n2\r\r\n", "per_task: 1", []string{"1\n", "2\n"}, ""},
		{"of an old Mac", "1\r2\r\r3\r", "per_task: 1", []string{"1\n", "2\n", "\n", "3\n"}, ""},
		{"empty last lines", "1\n2\n\n\n", "per_task: 1", []string{"1\n", "2\n"}, ""},
		{"empty last lines of Windows", "1\r\n2\r\n\r\n", "per_task: 1", []string{"1\n", "2\n"}, ""},
		{"an empty line between others", "1\n\n2\n", "per_task: 1", []string{"1\n", "\n", "2\n"}, ""},
		{"a header", "id\n1\n2\n3\n", "per_task: 2, header: 1", []string{"id\n1\n2\n", "id\n3\n"}, ""},
		{"a header of Windows, with a mark", "\ufeffid\r\n#\r\n1\r\n2\r\n\r\n", "per_task: 1, header: 2", []string{"id\n#\n1\n", "id\n#\n2\n"}, ""},
		{"a header of an old Mac", "id\r1\r2", "per_task: 1, header: 1", []string{"id\n1\n", "id\n2"}, ""},
		{"of an old Mac, with a newline at the end", "id\r1\r2\n", "per_task: 1, header: 1", []string{"id\n1\n", "id\n2\n"}, ""},
		{"of an old Mac, with an end of Windows", "1\r2\r\n\n", "per_task: 1", []string{"1\n", "2\n"}, ""},
		{"one line of Windows", "1\r\r\n\r\n", "per_task: 1", []string{"1\n"}, ""},
		{"header: 0", "1\n", "per_task: 1, header: 0", []string{"1\n"}, ""},
		{"both kinds of ends", "1\r2\n3\r\n", "per_task: 1", []string{"1\r2\n", "3\n"}, "list.csv: line 1 contains a carriage return"},
		{"Windows-1252", "id\n1,J\xf6rg\n", "per_task: 1", []string{"id\n", "1,J\xf6rg\n"}, "list.csv: line 2 is not valid UTF-8"},
		{"half a character at the end", "id\n\xc3", "per_task: 1", []string{"id\n", "\xc3"}, "line 2 is not valid UTF-8"},
		{"a quoted text that is cut", "1,\"first\nsecond\",x\n2,\"b\",y\n", "per_task: 1", []string{"1,\"first\n", "second\",x\n", "2,\"b\",y\n"}, "has several lines, which may go to different tasks"},
		{"more of them", "h\n\"a\nb\"\n\"c\n\"\"d\"\n", "per_task: 1, header: 1", []string{"h\n\"a\n", "h\nb\"\n", "h\n\"c\n", "h\n\"\"d\"\n"}, `the row "\"a\nb\"" has several lines`},
		{"one that is whole", "1,\"a\nb\"\n2,x\n", "per_task: 2", []string{"1,\"a\nb\"\n", "2,x\n"}, "has several lines"},
		{"quotes that are none of CSV", "6\" long\n[\"a\",\n\"b\"]", "per_task: 1", []string{"6\" long\n", "[\"a\",\n", "\"b\"]"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, got, err := planList(t, c.text, c.split)
			if err != nil || !slices.Equal(got, c.want) {
				t.Fatalf("tasks get %q, %v; want %q", got, err, c.want)
			}
			if all := strings.Join(p.Warnings, "\n"); (all == "") != (c.warning == "") || len(p.Warnings) > 1 || !strings.Contains(all, c.warning) {
				t.Errorf("warnings: %q, want %q", p.Warnings, c.warning)
			}
		})
	}
}

// A list that is clean is uploaded as it is, so that a job has the tasks that it ever had.
func TestCleanListsAreTheirFiles(t *testing.T) {
	const text = "id,name\n1,ä\n\n2,b"
	p, _, err := planList(t, text, "per_task: 2")
	if err != nil || p.Spec.Split.Lines.Blob != task.Sum([]byte(text)) {
		t.Errorf("got %+v, %v, want the file's own digest", p, err)
	}
}

func TestListsThatAreRefused(t *testing.T) {
	for _, c := range []struct{ name, text, split, want string }{
		{"gzip", "\x1f\x8b\x08\x00", "per_task: 1", "it is compressed with gzip; unpack it with `gzip -dc list.csv > list.txt`"},
		{"UTF-16", "\xff\xfe1\x00\n\x00", "per_task: 1", "it is UTF-16 text; save the file as UTF-8"},
		{"UTF-16 without a mark", "1\x00\n\x002\x00\n\x00", "per_task: 1", "it is UTF-16 text"},
		{"nothing", "", "per_task: 1, header: 1", "it is empty"},
		{"nothing but a mark", "\ufeff", "per_task: 1", "it is empty"},
		{"nothing but empty lines", "\n\r\n\n", "per_task: 1", "all of its lines are empty"},
		{"nothing but a header", "id\n\n", "per_task: 1, header: 1", "contains only a header (split.lines.header: 1)"},
		{"a short header", "id\n1", "per_task: 1, header: 3", "contains only a header (split.lines.header: 3)"},
		{"a long header", strings.Repeat("x", 1<<20) + "\n1\n", "per_task: 1, header: 1", "exceeds the limit of 1 MiB"},
		{"too many lines", "1\n2\n", "per_task: 4294967295, header: 1", "invalid line counts"},
	} {
		if _, got, err := planList(t, c.text, c.split); !errors.Is(err, indexing.ErrLines) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %q, %v, want indexing.ErrLines: %s", c.name, got, err, c.want)
		}
	}
}

// Sizes are known before anything is read.
func TestListsThatAreTooLargeAreNotRead(t *testing.T) {
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\ninputs: [a]\nsplit: {lines: {file: l, per_task: 1}}\n", "a.wasm": string(program), "a": "a", "l": "a",
	})
	if err := os.Truncate(filepath.Join(dir, "l"), task.MaxInputSize+1); err != nil {
		t.Skipf("needs a file system with sparse files: %v", err)
	}
	f, err := publisher.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Chain().PlanWith(t.Context(), publisher.PlanOptions{Progress: func(read, _ int64) { t.Errorf("%d bytes were read", read) }})
	if !errors.Is(err, indexing.ErrLines) || !strings.Contains(err.Error(), "bytes, but the limit is") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestPlanTellsWhatItReads(t *testing.T) {
	dir := jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\ninputs: [a]\nsplit: {lines: {file: l, per_task: 1}}\n", "a.wasm": string(program), "a": "four", "l": "\ufeff1\r\n\r\n",
	})
	f, err := publisher.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	read, all := int64(0), int64(0)
	if _, err := f.Chain().PlanWith(t.Context(), publisher.PlanOptions{Progress: func(r, a int64) { read, all = r, a }}); err != nil || read != 7 || all != 7 {
		t.Errorf("%d of %d bytes were read, %v; want 7 of 7", read, all, err)
	}
}

// TestListTextIsReadFromAnywhere makes a text of several MiB that differs from its file
// everywhere, and reads it as uploads and trials do.
func TestListTextIsReadFromAnywhere(t *testing.T) {
	var file, want strings.Builder
	file.WriteString("\ufeffhead\r\n")
	for i := range 150_000 {
		fmt.Fprintf(&file, "line %d%s\r\n", i, strings.Repeat("é", i%9))
		if i%3 == 0 {
			want.WriteString("head\n")
		}
		fmt.Fprintf(&want, "line %d%s\n", i, strings.Repeat("é", i%9))
	}
	text := want.String()
	p := mustPlan(t, jobFolder(t, map[string]string{
		"job.yaml": "project: p\nprogram: a.wasm\nsplit: {lines: {file: l, per_task: 3, header: 1}}\n", "a.wasm": string(program), "l": file.String(),
	}))
	checkBlobs(t, p)
	if p.Spec.Split.Lines.Blob != task.Sum([]byte(text)) || len(p.Warnings) > 0 {
		t.Fatalf("got another text, and warnings %q", p.Warnings)
	}
	i := slices.IndexFunc(p.Blobs, func(b publisher.Blob) bool { return b.Digest == p.Spec.Split.Lines.Blob })
	r, err := p.Blobs[i].Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got := make([]byte, 1000)
	for at := 0; at+len(got) < len(text); at += 77_777 {
		if n, err := r.(io.ReaderAt).ReadAt(got, int64(at)); err != nil || string(got[:n]) != text[at:at+len(got)] {
			t.Fatalf("at %d: got %q, %v, want %q", at, clip(string(got)), err, text[at:at+100])
		}
		_, err := r.(io.Seeker).Seek(int64(at), io.SeekStart)
		if n, e := io.ReadFull(r, got); err != nil || e != nil || string(got[:n]) != text[at:at+len(got)] {
			t.Fatalf("from %d on: got %q, %v, %v, want %q", at, clip(string(got)), err, e, text[at:at+100])
		}
	}
	if n, err := r.(io.ReaderAt).ReadAt(got, int64(len(text)-7)); n != 7 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end: got %d bytes, %v", n, err)
	}
}

var returnsAtEnd = regexp.MustCompile("\r+(\n|$)")

// mac reports whether carriage returns end lines, although a newline ends the text.
func mac(text string) bool {
	text = strings.TrimRight(text, "\r\n")
	return strings.Contains(text, "\r") && !strings.Contains(text, "\n")
}

// naiveTasks cuts a list as a person would.
func naiveTasks(file string, perTask, header int) (tasks []string) {
	text := strings.TrimPrefix(file, "\ufeff")
	if !strings.Contains(text, "\n") || mac(text) {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	text = returnsAtEnd.ReplaceAllString(text, "$1")
	if rest := strings.TrimRight(text, "\n"); rest != text {
		text = rest + "\n"
	}
	lines := strings.SplitAfter(text, "\n")
	if lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	if len(lines) <= header {
		return nil
	}
	for group := range slices.Chunk(lines[header:], perTask) {
		tasks = append(tasks, strings.Join(slices.Concat(lines[:header], group), ""))
	}
	return tasks
}

func FuzzList(f *testing.F) {
	f.Add("\ufeffid\r\n1\r\r\n\r2\r\n\r\n", uint8(1), uint8(1))
	f.Add("1\r2\r\r3\r\r", uint8(2), uint8(0))
	f.Add("\r\r", uint8(1), uint8(0))
	f.Add("\"a\nb\"\n\"\"\"\xc3", uint8(1), uint8(0))
	f.Fuzz(func(t *testing.T, text string, perTask, header uint8) {
		perTask, header = 1+perTask%5, header%4
		_, got, err := planList(t, text, fmt.Sprintf("per_task: %d, header: %d", perTask, header))
		if errors.Is(err, indexing.ErrLines) {
			if _, other := textfile.KindOf([]byte(text[:min(len(text), textfile.Head)])); other {
				return
			}
		} else if err != nil {
			t.Fatal(err)
		}
		if want := naiveTasks(text, int(perTask), int(header)); !slices.Equal(got, want) && strings.Trim(text, "\ufeff\r\n") != "" {
			t.Errorf("tasks of %q get %q, %v; want %q", text, got, err, want)
		}
	})
}
