package formats

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func someJob() *Job {
	program, blob, part := task.Sum([]byte("program")), task.Sum([]byte("blob")), task.Sum([]byte("lo"))
	j := &Job{}
	for id := range task.AttemptID(2) {
		j.Attempts = append(j.Attempts, protocol.Attempt{ID: id + 1, Task: task.Task{Program: program, Args: []string{"a b"}, Inputs: []task.InputRange{
			{Path: "part", Blob: blob, Offset: 1, Length: 2, Digest: part}, {Path: "empty", Digest: task.EmptyDigest},
		}}})
	}
	return j
}

func TestAJobTravelsAsAFileOrAnArgument(t *testing.T) {
	j := someJob()
	word, fits := j.Argument()
	if got, err := ParseArgument(word); !fits || err != nil || !reflect.DeepEqual(got, j) || word[0] == '-' {
		t.Errorf("%q gives %+v, %v", word, got, err)
	}
	j.Attempts[0].Task.Args = []string{strings.Repeat("x", MaxArgument)}
	if _, fits := j.Argument(); fits {
		t.Error("a large job fits the command line")
	}
	if got, err := DecodeJob(j.Encode()); err != nil || !reflect.DeepEqual(got, j) {
		t.Errorf("its file: %v", err)
	}
	in, program := j.Attempts[0].Task.Inputs[0], j.Attempts[0].Task.Program
	if got, want := j.Files(), []File{{program, program, 0, WholeBlob}, {in.Digest, in.Blob, 1, 2}}; !slices.Equal(got, want) {
		t.Errorf("its files are %+v, want %+v", got, want)
	}
}

func TestMemoryBoundOfALargeModule(t *testing.T) {
	for limit, want := range map[uint64]int64{1 << 30: wasm.LargeMemory, 4 << 30: 4<<30 + 768<<20} {
		j := Job{Attempts: []protocol.Attempt{{Task: task.Task{Meter: wasm.LargeMeter, Limits: task.Limits{Memory: limit}}}}}
		if got := j.MemoryBound(); got != want {
			t.Errorf("with a limit of %d bytes, the bound is %d, want %d", limit, got, want)
		}
	}
}

func TestJobsThatCannotBe(t *testing.T) {
	twice := someJob()
	twice.Attempts[1].ID = twice.Attempts[0].ID
	for name, b := range map[string][]byte{
		"no bytes": nil, "no attempts": (&Job{}).Encode(), "an attempt twice": twice.Encode(), "cut short": someJob().Encode()[:40],
		"a refusal": (&protocol.Reply{Error: &protocol.Error{}}).Encode(), "too many": (&Job{make([]protocol.Attempt, MaxAttempts+1)}).Encode(),
	} {
		if _, err := DecodeJob(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzJob(f *testing.F) {
	word, _ := someJob().Argument()
	f.Add(someJob().Encode())
	f.Add([]byte(word))
	f.Fuzz(func(t *testing.T, b []byte) {
		j, err := DecodeJob(b)
		if err != nil {
			j, err = ParseArgument(string(b))
		}
		if err == nil && j.ResultBound() <= 0 {
			t.Errorf("a result of at most %d bytes", j.ResultBound())
		}
	})
}

// someResult has a failure, outputs in a report, and attached ones.
func someResult() (file []byte, reports []protocol.Report) {
	list := task.OutputList{{Name: "out/a", Size: 3, Digest: task.Sum([]byte("abc"))}, {Name: "stdout", Size: 2, Digest: task.Sum([]byte("hi"))}}
	reports = []protocol.Report{
		{Attempt: 1, Failure: protocol.FailureWall, Note: "late"},
		{Attempt: 2, Outputs: list.Encode(), Inline: [][]byte{[]byte("abc"), []byte("hi")}},
		{Attempt: 3, Outputs: list.Encode()},
	}
	for i := range reports {
		file = append(file, EncodeReport(&reports[i])...)
	}
	return append(file, "abchi"...), reports
}

func TestAResultIsReadWithItsOutputs(t *testing.T) {
	file, want := someResult()
	var kept []string
	got, err := ReadResult(bytes.NewReader(file), func(attempt task.AttemptID, f task.OutputFile, content io.Reader) error {
		first, err := io.ReadAll(io.LimitReader(content, 1))
		kept = append(kept, f.Name+" "+string(first))
		return err
	})
	if err != nil || !reflect.DeepEqual(got, want) || !slices.Equal(kept, []string{"out/a a", "stdout h"}) {
		t.Errorf("%+v, kept %q: %v", got, kept, err)
	}
	broken := errors.New("the line broke")
	if _, err := ReadResult(io.MultiReader(bytes.NewReader(file[:len(file)-1]), iotest.ErrReader(broken)), nil); err != broken {
		t.Errorf("an error of the reader comes back as %v", err)
	}
}

func TestEveryDamageToAResultShows(t *testing.T) {
	file, reports := someResult()
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 1
		if _, err := ReadResult(bytes.NewReader(flipped), nil); !errors.Is(err, ErrMalformed) {
			t.Errorf("byte %d flipped: %v", i, err)
		}
		if got, err := ReadResult(bytes.NewReader(file[:i]), nil); len(got) == len(reports) || err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("cut at byte %d: %d reports, %v", i, len(got), err)
		}
	}
	if _, err := ReadResult(bytes.NewReader(bytes.Repeat(EncodeReport(&reports[0]), MaxAttempts+1)), nil); !errors.Is(err, ErrMalformed) {
		t.Errorf("too many reports: %v", err)
	}
}

func TestTheLastResultInStandardErrorCounts(t *testing.T) {
	largest := bytes.Repeat([]byte{0xff}, MaxInStderr)
	text := ForStderr(largest)
	if len(text) > 60<<10 {
		t.Errorf("the largest takes %d bytes", len(text))
	}
	reported := slices.Concat([]byte("<![CDATA[\n<stderr_txt>\n"), ForStderr([]byte("earlier")), text[:100], text, []byte("\n</stderr_txt>\n]]>"))
	for _, ends := range []string{"\n", "\r\n"} {
		if got, ok := FromStderr(bytes.ReplaceAll(reported, []byte("\n"), []byte(ends))); !ok || !bytes.Equal(got, largest) {
			t.Errorf("with %q: found %d bytes", ends, len(got))
		}
	}
	for _, text := range [][]byte{nil, text[:100], ForStderr(append(largest, 0))} {
		if _, ok := FromStderr(text); ok {
			t.Errorf("found a result in %.40q", text)
		}
	}
}

func FuzzResult(f *testing.F) {
	file, _ := someResult()
	f.Add(file)
	f.Add(ForStderr(file))
	f.Fuzz(func(t *testing.T, b []byte) {
		if inner, ok := FromStderr(b); ok {
			b = inner
		}
		if reports, err := ReadResult(bytes.NewReader(b), nil); err != nil && !errors.Is(err, ErrMalformed) || err == nil && len(reports) == 0 {
			t.Errorf("%d reports, %v", len(reports), err)
		}
	})
}
