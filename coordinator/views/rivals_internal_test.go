package views

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func FuzzFirstDiffering(f *testing.F) {
	long := strings.Repeat("x", 100)
	for _, pair := range [][2]string{{"a\nb\n", "a\nc\n"}, {"a\n", "a\n"}, {"a\n", "a"}, {"a\n", ""}, {"\n", "\n\n"}, {long + "\n" + long, long + "\n" + long + "y"}} {
		f.Add(pair[0], pair[1])
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		readers := []*bufio.Reader{bufio.NewReaderSize(strings.NewReader(a), 16), bufio.NewReaderSize(strings.NewReader(b), 16)}
		got, err := firstDiffering(t.Context(), protocol.Rivals{Results: make([]protocol.Rival, 2)}, readers)
		if err != nil || (a == b) != (got.Results == nil) {
			t.Fatalf("got %+v and %v", got, err)
		}
		lines := [][]string{append(slices.Collect(strings.Lines(a)), ""), append(slices.Collect(strings.Lines(b)), "")}
		for k, r := range got.Results {
			if int(got.Request) != commonPrefix(lines[0], lines[1]) || r.Answer != task.Sum([]byte(lines[k][got.Request])) {
				t.Errorf("got %+v", got)
			}
		}
	})
}

// Otherwise a bad disk could get an honest volunteer convicted.
func TestAnUnreadableAnswerIsNoDifference(t *testing.T) {
	readers := []*bufio.Reader{bufio.NewReader(strings.NewReader("a\n")), bufio.NewReader(iotest.ErrReader(io.ErrUnexpectedEOF))}
	if _, err := firstDiffering(t.Context(), protocol.Rivals{Results: make([]protocol.Rival, 2)}, readers); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the reader's error", err)
	}
}
