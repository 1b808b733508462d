package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// ReadTable makes the table of a fetched folder: a row for each task, with provisional results, and with the right ones
// where there are errata. It checks only the outputs that it reads; Verify checks everything.
func ReadTable(dir string, r table.Reader) (t table.Table, m *Manifest, err error) {
	t, m, err = readJobTable(dir, r)
	if err != nil {
		return t, m, err
	}
	spec := t.Rows[0].Spec
	t.Statement = m.Known()
	for _, retry := range retryDirs(dir, spec) {
		rows, err := readRetry(retry, m, spec, r)
		if err != nil {
			return t, m, err
		}
		t.Replace(rows)
	}
	return t, m, nil
}

func readJobTable(dir string, r table.Reader) (t table.Table, m *Manifest, err error) {
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return t, nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	defer root.Close()
	m, err = readFinishedManifest(root, dir)
	switch {
	case err != nil:
		return t, m, err
	case m.onlyReduced():
		return t, m, fmt.Errorf("%s has only the output of the reduction; fetch the job again without --only-reduced", dir)
	case m.Levels[0].Tasks > table.MaxRows:
		return t, m, fmt.Errorf("%s has %d tasks, but a table is limited to %d; read %s instead", dir, m.Levels[0].Tasks, table.MaxRows, resultsName(0))
	}
	v := verifier{root: root, report: &Report{}}
	spec := v.specification(m)
	if err = v.report.err(); err == nil {
		t, err = tableOf(context.Background(), root, m, spec, r)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", dir, err)
	}
	return t, m, err
}

// tableOf fills the rows of a table from a folder. Corrected results replace those that turned out to be wrong.
func tableOf(ctx context.Context, root *os.Root, m *Manifest, spec *task.JobSpec, reader table.Reader) (table.Table, error) {
	rows, err := table.Rows(m.Job, spec, func(d task.Digest) ([]byte, error) { return readIndex(root, d) })
	if err != nil {
		return table.Table{}, err
	}
	fill := func(r stored, provisional bool) error {
		result := table.Result{Exit: r.Exit, Why: r.Why, Provisional: provisional}
		return cmp.Or(ctx.Err(), reader.ReadTask(table.OfTask(rows, r.Index), result, r.Files, func(k int) (io.Reader, error) {
			file, err := openRegular(root, r.places[k].name)
			section := fileSection{io.NewSectionReader(file, r.places[k].offset, r.Files[k].Size), file}
			return CheckedOutput(section, r.Files[k], fmt.Errorf("%w: %s has been changed; fetch or run the job again", ErrNotVerified, r.places[k].name)), err
		}))
	}
	if m.Provisional != nil {
		err = readResults(root, provisionalLinesName, spec.Count(0), func(l *ResultLine) error {
			return fill(storedIn(provisionalFolder(l.Index), l), true)
		})
	}
	if err == nil {
		err = eachStored(root, m, spec, 0, func(_, right stored) error { return fill(right, false) })
	}
	return table.Table{Rows: rows}, err
}

// fileSection is a part of an open file.
type fileSection struct {
	*io.SectionReader
	io.Closer
}

// maxIndexFile bounds the list of an index's pages, and each page, in bytes.
const maxIndexFile = 64 << 20

func indexFile(d task.Digest) string { return indexName + "/" + d.String() }

func readIndex(root *os.Root, d task.Digest) ([]byte, error) {
	b, err := readRegular(root, indexFile(d), maxIndexFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s is missing", indexFile(d))
	} else if err == nil && task.Sum(b) != d {
		err = fmt.Errorf("%s was modified", indexFile(d))
	}
	return b, err
}

// readParameters reads all blobs that have parameters of a job's tasks. Only a job that is split by a table has any.
func readParameters(spec *task.JobSpec, read table.Blobs) error {
	if spec.Split.Kind != task.SplitTable {
		return nil
	}
	for _, i := range firstOfEachPage(spec) {
		if _, err := read.Page(spec, i); err != nil {
			return err
		}
	}
	return nil
}

// firstOfEachPage returns one task for each page of the split's index that the job uses.
func firstOfEachPage(spec *task.JobSpec) (tasks []uint64) {
	for i := range spec.Count(0) {
		if i == 0 || spec.PageOf(0, i) != spec.PageOf(0, i-1) {
			tasks = append(tasks, i)
		}
	}
	return tasks
}

// ManifestTable describes table.csv.
type ManifestTable struct {
	Version int         `json:"version"` // the table.CSVVersion that made it
	Size    int64       `json:"size"`
	Digest  task.Digest `json:"digest"`
}

// HasTable reports whether the folder has table.csv.
func (m *Manifest) HasTable() bool {
	return m.Spec.Collect == task.CollectTable && !m.onlyReduced() && m.Levels[0].Tasks <= table.MaxRows
}

func writeTable(ctx context.Context, w io.Writer, root *os.Root, m *Manifest, spec *task.JobSpec) (*ManifestTable, error) {
	t, err := tableOf(ctx, root, m, spec, table.Reader{})
	if err != nil {
		return nil, err
	}
	sum := hashing.New()
	err = t.Sheet().WriteCSV(io.MultiWriter(w, sum))
	return &ManifestTable{Version: table.CSVVersion(), Size: sum.Size, Digest: sum.Digest()}, err
}

// table brings the parameters, and writes table.csv if the job asks for it.
func (f *fetcher) table(ctx context.Context, m *Manifest) error {
	err := readParameters(f.spec, func(d task.Digest) ([]byte, error) { return f.saveBlob(ctx, indexFile(d), d, maxIndexFile) })
	if err != nil || !m.HasTable() {
		return err
	}
	return f.dir.replace(TableName, true, func(w io.Writer) error {
		m.Table, err = writeTable(ctx, w, f.dir.root, m, f.spec)
		return err
	})
}

// table checks that table.csv is what the parameters and the outputs give. A table that another
// version has made is held against the manifest alone.
func (v *verifier) table(ctx context.Context, m *Manifest, spec *task.JobSpec) error {
	v.expected[TableName] = m.HasTable()
	if !m.HasTable() || len(v.report.Problems) > 0 { // a table of damaged files says nothing new
		return nil
	}
	want, err := m.Table, error(nil)
	if want == nil || want.Version == table.CSVVersion() {
		want, err = writeTable(ctx, io.Discard, v.root, m, spec)
	}
	if err != nil {
		v.report.add(TableName, "cannot regenerate the table: %v", err)
	} else if checkFile(ctx, v.root, TableName, &task.OutputFile{Size: want.Size, Digest: want.Digest}) != nil {
		v.report.add(TableName, "the table is missing or does not match the outputs")
	}
	return ctx.Err()
}

// Table is that of a chain's folder: a row for each round, or where no step has rounds, the table of the last step
// that was begun.
func (f *ChainFolder) Table(r table.Reader) (t table.Table, err error) {
	all, err := f.Rounds()
	for i, s := range slices.Backward(f.Manifest.Steps) {
		if err == nil && len(all) == 0 && len(s.Rounds) > 0 {
			t, _, err = ReadTable(f.JobDir(f.shownStep(i), 1), r)
			t.Statement = f.Known()
			return t, err
		}
	}
	t = r.Rounds(all)
	t.Statement = f.Known()
	return t, err
}

// shownStep returns the step whose table stands for the chain. That is the last step, unless a local run has stopped at
// failed tasks: the steps after those were only kept from an earlier run.
func (f *ChainFolder) shownStep(last int) int {
	if !Stopped.Is(f.Manifest.State) || !f.Manifest.Cluster.IsZero() {
		return last
	}
	for i := last; i >= 0; i-- {
		if job, err := ReadJobFolder(f.JobDir(i, 1)); err == nil && job.Failure != "" {
			return i
		}
	}
	return last
}

// Rounds reads the jobs of the steps that have rounds.
func (f *ChainFolder) Rounds() (all []table.Round, _ error) {
	for i, s := range f.Manifest.Steps {
		if f.Chain.Steps[i].Rounds == 0 {
			continue
		}
		for k, held := range s.Rounds {
			job, err := ReadJobFolder(f.JobDir(i, uint32(k+1)))
			if err != nil {
				return nil, err
			}
			round := table.Round{Step: s.Name, Number: uint32(k + 1), Job: held.Job, Done: job.Manifest.Complete(), Marked: held.Marked}
			if job.Failure != "" {
				round.Why = roundFailed
			} else if round.Printed, err = job.Printed(); err != nil {
				return nil, err
			}
			all = append(all, round)
		}
	}
	return all, nil
}
