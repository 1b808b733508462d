package publisher

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// endless is a file of empty lines, but for a beginning of others.
type endless struct{ long int64 }

func (e endless) ReadAt(b []byte, at int64) (int, error) {
	for i := range b {
		b[i] = 'x'
		if at+int64(i) >= e.long {
			b[i] = '\n'
		}
	}
	return len(b), nil
}

func TestABillionLinesAreRefusedEarly(t *testing.T) {
	for _, c := range []struct {
		file    endless
		perTask uint32
		want    string // "": it is cut to see
	}{
		{endless{}, 1, "use about 16 lines per task"},
		{endless{}, 16, ""},
		{endless{long: 2 << 20}, 1, ""},
	} {
		l := &list{perTask: c.perTask, end: 16 * task.MaxLineTasks}
		err := l.countTasks(c.file)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v, %d lines a task: got %v, want %q", c.file, c.perTask, err, c.want)
		}
	}
}
