package publisher_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/task"
)

// A filter stands for a program that turns its input into out.csv. It returns "fail" to fail.
type filter func(input string, seed uint64) string

func blobOf(t *testing.T, blobs []publisher.Blob, d task.Digest) []byte {
	t.Helper()
	r, err := blobs[slices.IndexFunc(blobs, func(b publisher.Blob) bool { return b.Digest == d })].Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil || task.Sum(b) != d {
		t.Fatalf("blob %s has other contents: %v", d, err)
	}
	return b
}

// inputsOf returns the last input of each of a plan's tasks.
func inputsOf(t *testing.T, p *publisher.Plan) (inputs []string) {
	t.Helper()
	for i := range p.Spec.Count(0) {
		var page []byte
		if p.Spec.HasIndex(0) {
			d, err := task.PageDigest(blobOf(t, p.Blobs, p.Spec.Split.Index()), p.Spec.PageOf(0, i))
			if err != nil {
				t.Fatal(err)
			}
			page = blobOf(t, p.Blobs, d)
		}
		made, err := p.Spec.Task(task.JobID{}, 0, i, page)
		if err != nil {
			t.Fatal(err)
		}
		in := made.Inputs[len(made.Inputs)-1]
		inputs = append(inputs, string(blobOf(t, p.Blobs, in.Blob)[in.Offset:][:in.Length]))
	}
	return inputs
}

func planSplit(t *testing.T, name, text, keys string, try publisher.TryTask) (*publisher.Plan, error) {
	t.Helper()
	if !strings.Contains(keys, "split:") {
		keys += "\nsplit: " + name
	}
	file, err := publisher.LoadChain(jobFolder(t, map[string]string{"job.yaml": "program: a.wasm\n" + keys, "a.wasm": string(program), name: text}))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := file.PlanWith(t.Context(), publisher.PlanOptions{Try: try})
	if err != nil {
		return nil, err
	}
	return plan.Job(), nil
}

// try runs the filter, at a cost that gives about 32 tasks.
func (f filter) try(t *testing.T) publisher.TryTask {
	return func(_ context.Context, p *publisher.Plan) (publisher.Trial, error) {
		input := inputsOf(t, p)[0]
		out := f(input, p.Spec.Seed)
		if out == "fail" {
			return publisher.Trial{Lost: true, Exit: 1, Diagnostic: "the program's reason"}, nil
		}
		outputs := task.OutputList{{Name: "out/out.csv", Size: int64(len(out))}}
		return publisher.Trial{Work: uint64(len(input)) * 1e8, Outputs: outputs, Contents: [][]byte{[]byte(out)}}, nil
	}
}

// onRows returns a filter that reads a table, drops comments and skip more rows, and writes the first column after edit.
func onRows(comma rune, skip int, edit func(ids []string) []string) filter {
	return func(input string, _ uint64) string {
		if z, err := gzip.NewReader(strings.NewReader(input)); err == nil {
			b, _ := io.ReadAll(z)
			input = string(b)
		}
		r := csv.NewReader(strings.NewReader(strings.TrimPrefix(input, "\ufeff")))
		r.Comma, r.Comment = comma, '#'
		rows, err := r.ReadAll()
		if err != nil || len(rows) < skip {
			return "fail"
		}
		var ids []string
		for _, row := range rows[skip:] {
			ids = append(ids, row[0])
		}
		if ids = edit(ids); len(ids) == 0 {
			return "\n"
		}
		return "id\n" + strings.Join(ids, "\n")
	}
}

func numbered(format string, n int) (text string) {
	for i := range n {
		text += strings.ReplaceAll(format, "N", fmt.Sprint(100+i))
	}
	return text
}

func gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(text))
	_ = z.Close()
	return b.String()
}

func TestSplitGivesTheWholeOrIsRefused(t *testing.T) {
	same := func(ids []string) []string { return ids }
	ids, rows := onRows(',', 1, same), "id,x\n"+numbered("N,a\n", 200)
	lengths := func(input string, _ uint64) (out string) {
		for record := range strings.SplitSeq(strings.TrimPrefix(input, ">"), ">") {
			out += fmt.Sprintln(len(record))
		}
		return out
	}
	random := func(inner filter) filter {
		return func(input string, seed uint64) (out string) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			for line := range strings.SplitSeq(strings.TrimPrefix(inner(input, seed), "id\n"), "\n") {
				out += fmt.Sprintf("%s,%d\n", line, rnd.IntN(1000))
			}
			return out
		}
	}
	hex := func(input string, _ uint64) (out string) {
		for line := range strings.Lines(input) {
			out += fmt.Sprintf("%x\n", line)
		}
		return out
	}
	late := func(ids []string) []string {
		return slices.DeleteFunc(ids, func(id string) bool { return len(id) < 4 || id < "5" })
	}
	sorted := onRows(',', 1, func(ids []string) []string { return slices.Sorted(slices.Values(ids)) })
	number := onRows(',', 1, func(ids []string) []string { return strings.Fields(numbered("N ", len(ids))) })
	for _, c := range []struct {
		what, name, text, keys string
		program                filter
		refusal                string
	}{
		{"plain", "a.csv", rows, "", ids, ""},
		{"blank lines", "a.csv", "\nid,x\n" + numbered("N,a\n\n", 50) + "\n\n", "", ids, ""},
		{"of Windows", "a.csv", "\ufeffid,x\r\n" + numbered("N,a\r\n", 50) + "7,b", "", ids, ""},
		{"late line breaks", "a.csv", rows + numbered("N,\"b\n\"\"c\"\n", 20), "", ids, ""},
		{"semicolons", "a.csv", "id;x\n" + numbered("N;\"1,5\n2\"\n", 50), "", onRows(';', 1, same), ""},
		{"tabs", "a.tsv", "id\tx\ty\n" + numbered("N\t\t\"b\nc\"\n", 50), "", onRows('\t', 1, same), ""},
		{"gzip", "a.csv.gz", gzipped(rows), "", ids, ""},
		{"a rare filter", "a.csv", "# a\n" + rows, "", onRows(',', 1, func([]string) []string { return nil }), "say how many lines its header has"},
		{"a late filter", "a.csv", "id,x\n" + numbered("N,a\n", 9000), "", onRows(',', 1, late), ""},
		{"counting late rows", "a.csv", "id,x\n" + numbered("N,a\n", 9000), "", onRows(',', 1, func(ids []string) []string {
			return strings.Fields(numbered("N ", len(late(ids))))
		}), "differs"},
		{"a filter", "a.csv", rows, "split: {file: a.csv, header: 1}", onRows(',', 1, func(ids []string) []string {
			return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasSuffix(id, "0") && id != "101" })
		}), ""},
		{"equal rows", "a.txt", numbered("N\n", 50), "", func(in string, _ uint64) string { return strings.Repeat("yes\n", len(in)/4) }, ""},
		{"every byte", "a.txt", "\ufeff" + numbered("N\r\n", 50) + "\r\n\r\n", "", hex, ""},
		{"no final newline", "a.txt", numbered("N\n", 25) + "7", "", hex, ""},
		{"a byte-order mark that is skipped", "a.txt", "\ufeff" + numbered("N\n", 50), "", func(in string, seed uint64) string {
			return hex(strings.TrimPrefix(in, "\ufeff"), seed)
		}, ""},
		{"FASTA", "a.fasta", numbered(">N\nAC\nGT\n", 50), "", lengths, ""},
		{"other records", "a.txt", numbered(">N\nAC\nGT\nA\n", 50), "", lengths, "records span several lines"},
		{"no header", "a.csv", rows[5:], "", onRows(',', 0, same), ""}, // the repeated row becomes part of the result's header
		{"random without a header", "a.csv", rows[5:], "", random(onRows(',', 0, same)), `gets the header "100,a"`},
		{"header: 0", "a.csv", rows[5:], "split: {file: a.csv, header: 0}", onRows(',', 0, same), ""},
		{"comments", "a.csv", "# a\n# b\n" + rows, "", ids, `gets the header "# a"`},
		{"header: 3", "a.csv", "# a\n# b\n" + rows, "split: {file: a.csv, header: 3}", ids, ""},
		{"sorting", "a.csv", rows + "1,a\n", "", sorted, "two copies"},
		{"sorting a short file", "a.csv", "id\n" + numbered("N\n", 25) + "120\n", "", sorted, "differs"},
		{"deduplicating", "a.csv", rows + "100,a\n", "", onRows(',', 1, func(ids []string) (kept []string) {
			for _, id := range ids {
				if !slices.Contains(kept, id) {
					kept = append(kept, id)
				}
			}
			return kept
		}), "two copies"},
		{"counting", "a.csv", rows, "", onRows(',', 1, func(ids []string) []string { return []string{fmt.Sprint(len(ids))} }), "out.csv differs in line 2"},
		{"numbering", "a.csv", rows, "", number, `joined: "100"`},
		{"random", "a.csv", rows, "", random(ids), ""},
		{"random and numbering", "a.csv", rows, "", random(number), "differs"},
		{"a random filter", "a.csv", rows, "", func(input string, seed uint64) string {
			return ids(input, seed) + strings.Repeat("\nchance", int(seed%3))
		}, "say how many lines its header has"},
		{"failing", "a.csv", rows, "", func(string, uint64) string { return "fail" }, "the program's reason"},
	} {
		for _, size := range []string{"auto", "3", "25"} {
			t.Run(c.what+"/"+size, func(t *testing.T) {
				p, err := planSplit(t, c.name, c.text, "chunksize: "+size+"\n"+c.keys, c.program.try(t))
				if c.refusal != "" || err != nil {
					if c.refusal == "" || err == nil || !strings.Contains(err.Error(), c.refusal) {
						t.Fatalf("got %v, want %q", err, c.refusal)
					}
					return
				}
				var parts [][]byte
				for _, input := range inputsOf(t, p) {
					parts = append(parts, []byte(c.program(input, 0)))
				}
				if len(parts) < 2 || len(p.Spec.Joins) != 1 || p.Warnings != nil {
					t.Fatalf("got %d tasks, rules %v and warnings %q", len(parts), p.Spec.Joins, p.Warnings)
				}
				var got strings.Builder
				err = join.Write(&got, p.Spec.Joins[0], slices.Values(parts))
				want := c.program(c.text, 0)
				if c.what == "random" && strings.Count(got.String(), "\n") == strings.Count(want, "\n") {
					return
				}
				if err != nil || got.String() != want {
					t.Errorf("got %q, %v; want %q", got.String(), err, want)
				}
			})
		}
	}
}

// also returns a program that writes a second file.
func also(try publisher.TryTask, name string, content func(p *publisher.Plan) string) publisher.TryTask {
	return func(ctx context.Context, p *publisher.Plan) (publisher.Trial, error) {
		trial, err := try(ctx, p)
		trial.Outputs = append(trial.Outputs, task.OutputFile{Name: task.OutputDir + name})
		trial.Contents = append(trial.Contents, []byte(content(p)))
		return trial, err
	}
}

func TestSplitIsRefusedIfAFileCannotBeJoined(t *testing.T) {
	input := func(p *publisher.Plan) string { return inputsOf(t, p)[0] }
	zipped := func(p *publisher.Plan) string { return gzipped(input(p)) }
	size := func(p *publisher.Plan) string { return fmt.Sprint(len(input(p))) }
	echo := filter(func(input string, _ uint64) string { return input }).try(t)
	for _, c := range []struct {
		name    string
		content func(*publisher.Plan) string
		refusal string
	}{
		{"a.parquet", input, "a.parquet cannot be joined"},
		{"a.gz", zipped, "a.gz cannot be joined"},
		{"size.json", size, "size.json cannot be joined"},
		{"a.txt.gz", input, "a.txt.gz cannot be joined: a task's part cannot be decompressed"},
		{"a.txt.gz", zipped, ""},
		{"settings.json", func(*publisher.Plan) string { return "{}" }, ""},
		{"run.log", size, ""},
	} {
		_, err := planSplit(t, "in.txt", numbered("N\n", 50), "chunksize: 5\ngather: here", also(echo, c.name, c.content))
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.refusal)
		}
	}
	p, err := planSplit(t, "in.txt", numbered("N\n", 50), "chunksize: 5", also(echo, "a.parquet", input))
	if err != nil || !strings.Contains(fmt.Sprint(p.Warnings), "--out keeps each task's part") {
		t.Errorf("without gathering: got %v, want only a warning", err)
	}
}

func TestSplitThatCannotBeTried(t *testing.T) {
	elsewhere := func(context.Context, *publisher.Plan) (publisher.Trial, error) {
		return publisher.Trial{Lost: true}, nil
	}
	rows := numbered("N\n", 64)
	if _, err := planSplit(t, "a.csv", rows, "", elsewhere); err == nil || !strings.Contains(err.Error(), "say how many lines its header has") {
		t.Errorf("got %v, want no guess at the header", err)
	}
	if _, err := planSplit(t, "a.txt", rows, "", elsewhere); err == nil || !strings.Contains(err.Error(), "set chunksize to the number of lines") {
		t.Errorf("got %v, want a refusal", err)
	}
	p, err := planSplit(t, "a.csv", rows, "chunksize: 2\nsplit: {file: a.csv, header: 0}", elsewhere)
	if err != nil || p.Spec.Count(0) != 32 || !strings.Contains(strings.Join(p.Warnings, "\n"), "cannot be tested") {
		t.Errorf("got %+v, %v; want 32 tasks and a warning", p, err)
	}
}

func TestPartsRespectLimits(t *testing.T) {
	for what, c := range map[string]struct {
		files, memory, most int
	}{"files": {1, 0, task.MaxOutputFiles}, "memory": {0, 1 << 20, 256}} {
		p, err := planSplit(t, "a.txt", numbered("N\n", 3000), "", func(_ context.Context, p *publisher.Plan) (publisher.Trial, error) {
			lines, files := strings.Fields(inputsOf(t, p)[0]), map[string]bool{}
			for _, line := range lines[:c.files*len(lines)] {
				files["out/"+line] = true
			}
			trial := publisher.Trial{Work: 1e9 + uint64(len(lines)), Memory: uint64(c.memory * len(lines))}
			for name := range maps.Keys(files) {
				trial.Outputs = append(trial.Outputs, task.OutputFile{Name: name})
			}
			return trial, nil
		})
		if err != nil || p.Spec.Part > uint64(c.most) || p.Spec.Part < uint64(c.most)/8 {
			t.Errorf("%s: got %+v, %v; want parts of at most %d lines", what, p, err, c.most)
		}
	}
}

// Whatever a file has, its parts hold each of its bytes once.
func FuzzRecords(f *testing.F) {
	f.Add("a;\"b\r\nc\"\n\n1,2\n\n", uint8(0))
	f.Add("\ufeff1\r2\r3", uint8(1))
	f.Add("x\n>a\nb\n>c", uint8(2))
	f.Fuzz(func(t *testing.T, text string, kind uint8) {
		name := []string{"a.csv", "a.txt", "a.fa"}[kind%3]
		p, err := planSplit(t, name, text, "chunksize: 1\nsplit: {header: 0, file: "+name+"}", nil)
		if err != nil || strings.HasPrefix(text, "\x1f\x8b") {
			return
		}
		if got := inputsOf(t, p); strings.Join(got, "") != text {
			t.Errorf("the parts of %q are %q", text, got)
		}
	})
}
