package publisher

import (
	"context"
	"path"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// inputs checks the parameters of a job that is split by a table. If m is not nil, it also checks the job file, the
// programs and the inputs.
func (v *verifier) inputs(ctx context.Context, m *ManifestInputs, list func(*inputList)) error {
	l := newInputList(v.root)
	list(l)
	held, missing := l.held()
	for _, name := range missing {
		if m != nil && len(held) < m.Files || path.Dir(name) == indexName {
			v.report.add(name, "it is missing")
		}
	}
	if m != nil {
		v.expected[JobFileName], v.report.MissingInputs = true, missing
		v.readChecked(JobFileName, MaxJobFile, task.Sum([]byte(repeatFile)))
	}
	for _, dir := range []string{indexName, inputsName, blobsName} {
		v.expected[dir] = m.owns(dir) || dir == indexName && l.indexDir == indexName
		if !v.expected[dir] {
			continue
		}
		if err := v.uncounted(ctx, dir, filesIn(dir, held)); err != nil {
			return err
		}
	}
	return nil
}

// filesIn returns the files that lie in a directory, with names relative to it.
func filesIn(dir string, files []task.OutputFile) (inside []task.OutputFile) {
	for _, f := range files {
		name, ok := strings.CutPrefix(f.Name, dir+"/")
		if ok {
			f.Name = name
			inside = append(inside, f)
		}
	}
	return inside
}
