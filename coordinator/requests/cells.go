package requests

import (
	"errors"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// eachOpen is what opening a blob costs, in bytes read.
const eachOpen = 4 << 10

// checkCells makes sure that the files in a table's input columns are public blobs of the sizes that the job declares.
func (j *submission) checkCells(pages [][]byte) error {
	t := j.spec.Split.Table
	files, sizes, err := t.Files(pages...)
	if err == nil && sizes != t.Sizes {
		err = errors.New("the declared sizes do not match the files in the input columns")
	}
	if err != nil {
		return protocol.Refuse(protocol.CodeInvalid, "split.table: %v", err)
	}
	if err := j.reads(int64(len(files)) * eachOpen); err != nil {
		return err
	}
	for _, c := range files {
		file, err := j.openInput(c.Name, c.Blob, c.Size)
		if job, index, _, named := task.ParseResultName(c.Name); named && protocol.HasCode(err, protocol.CodeMissingBlob) {
			err = j.publishResult(c, job, index)
		} else if err == nil {
			err = file.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// publishResult copies an output into the job's files, as if the sender had downloaded it and uploaded it again. It reads
// only final results (T3), and private ones only for a private job.
func (j *submission) publishResult(c task.Cell, job task.JobID, index uint64) error {
	var reader task.Key
	if j.spec.Private != nil {
		reader = j.by.key
	}
	level, err := j.Views.Level(job.String(), 0, reader)
	if err != nil {
		return err
	}
	level.From, level.Limit, level.Provisional = index, 1, false
	page, err := j.Views.Results(j.ctx, level)
	if err != nil {
		return err
	}
	if len(page.Results) == 0 || !slices.ContainsFunc(page.Results[0].Files, func(f task.OutputFile) bool { return f.Digest == c.Blob && f.Size == c.Size }) {
		return protocol.Refuse(protocol.CodeInvalid, "input %s: no final result of that task has this file; name a result that sheaf job fetch would download", c.Name)
	}
	if err := j.reads(c.Size); err != nil {
		return err
	}
	output, err := j.Archive.OpenOutput(j.ctx, level.Stage, index, c.Blob)
	if err != nil {
		return answer.Unreadable("input "+c.Name, c.Blob, err)
	}
	defer output.Close()
	return j.Upload(j.ctx, j.from, j.by.key, j.spec.Private != nil, c.Blob, c.Size, io.NewSectionReader(output, 0, c.Size))
}
