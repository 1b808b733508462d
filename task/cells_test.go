package task_test

import (
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestInputColumn(t *testing.T) {
	cell := task.Cell{Blob: task.Sum([]byte("abc")), Size: 3, Name: "my files/a.txt"}
	var page []byte
	for _, value := range []string{cell.String(), "", cell.String()} {
		page = task.AppendRow(page, []string{value})
	}
	table := &task.Table{Columns: []task.Column{{Name: "start", Width: 100, Input: "state"}}, Rows: 3}
	spec := task.JobSpec{Args: []string{"{start}"}, Stdin: "state", Split: task.Split{Kind: task.SplitTable, Table: table}}

	with, err := spec.Task(task.JobID{}, 0, 0, page)
	want := []task.InputRange{{Path: "state", Blob: cell.Blob, Length: 3, Digest: cell.Blob}}
	if err != nil || with.Args[0] != "/in/state" || with.Stdin != "state" || !reflect.DeepEqual(with.Inputs, want) {
		t.Errorf("the row with a file gives %+v, %v", with, err)
	}
	without, err := spec.Task(task.JobID{}, 0, 1, page)
	if err != nil || without.Args[0] != "" || without.Stdin != "" || len(without.Inputs) > 0 {
		t.Errorf("the row without a file gives %+v, %v", without, err)
	}
	files, sizes, err := table.Files(page)
	if err != nil || !reflect.DeepEqual(files, []task.Cell{cell}) || sizes != (task.FileSizes{Stored: 3, Read: 6, Row: 3}) {
		t.Errorf("Files = %v, %+v, %v", files, sizes, err)
	}
	if table.CheckPage(0, []byte("a.txt\n\n\n")) == nil {
		t.Error("a page passes although its cell has no digest")
	}
}

func FuzzCell(f *testing.F) {
	f.Add(task.Cell{Blob: task.EmptyDigest, Name: "sheaf:aaaaaaaaaaaaaaab/7/out/a b"}.String())
	f.Fuzz(func(t *testing.T, value string) {
		c, ok := task.ParseCell(value)
		if ok && (c.String() != value || c.Size < 0) {
			t.Errorf("%q is read as %+v", value, c)
		}
		if _, _, output, ok := task.ParseResultName(c.Name); ok && output == "" {
			t.Errorf("%q names no output", c.Name)
		}
	})
}
