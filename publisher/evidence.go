package publisher

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// ProvedKeys are keys by which lots were drawn, as the public log has them.
type ProvedKeys struct {
	Log    string            // the key that checks the log's signatures
	Proofs map[uint32][]byte // by epoch: the entry with its key, in the form of https://c2sp.org/tlog-proof
}

// evidence brings what there is of the checks of a job with a bound: the sheaves of level 0, which come soon after the
// release of their tasks, and the keys of the lots, which come some time later.
func (f *fetcher) evidence(ctx context.Context) (*ManifestEvidence, error) {
	if f.spec.Check.Bound == 0 {
		return nil, nil
	}
	var tree task.Tree
	epochs := map[uint32]bool{}
	for from, done := uint64(0), false; !done; {
		page, err := f.source.Sheaves(ctx, f.job, 0, from, protocol.MaxPage)
		if err != nil {
			return nil, err
		}
		if !page.Done && page.Next <= from {
			return nil, wrongAnswer("the page of sheaves starting at task %d is followed by a page starting at task %d", from, page.Next)
		}
		for _, v := range page.Sheaves {
			s, err := f.sheaf(ctx, v)
			if err != nil {
				return nil, fmt.Errorf("sheaf starting at task %d: %w", v.First, err)
			}
			tree.Add(v.Sheaf[:])
			for i := range s.Tasks {
				if first := s.Tasks[i].Audit.First; first > 0 && first <= len(s.Tasks[i].Attempts) {
					epochs[s.Tasks[i].Attempts[first-1].Vote.Epoch] = true
				}
			}
		}
		from, done = page.Next, page.Done
	}
	e := &ManifestEvidence{}
	if tree.Size() > 0 {
		e.Root = tree.Root()
	}
	if len(f.view.Levels) > 0 {
		if err := sameRoot("the evidence root", f.view.Levels[0].Evidence, e.Root); err != nil {
			return nil, err
		}
	}
	var err error
	e.LogKey, err = f.keys(ctx, slices.Sorted(maps.Keys(epochs)))
	return e, err
}

func (f *fetcher) sheaf(ctx context.Context, v protocol.SheafView) (*sheaves.Sheaf, error) {
	name := sheafName(v.First, v.Sheaf)
	b, err := f.saveBlob(ctx, name, v.Sheaf, sheaves.MaxBytes)
	if err != nil {
		return nil, err
	}
	s, err := decodeSheaf(b, f.job, f.spec, v.First)
	if err != nil {
		f.dir.removeEmpty(name)
		return nil, wrongAnswer("%v", err)
	}
	return s, nil
}

// decodeSheaf decodes a sheaf, and checks that it belongs to the chunk of the job's level 0 that starts at task first.
func decodeSheaf(b []byte, job task.JobID, spec *task.JobSpec, first uint64) (*sheaves.Sheaf, error) {
	s, err := sheaves.Decode(b)
	switch tasks := spec.Count(0); {
	case err != nil:
	case s.Job != job || s.Level != 0 || s.Bound != spec.Check.Bound:
		return nil, fmt.Errorf("the sheaf is for level %d of job %s, with bound %d", s.Level, s.Job, s.Bound)
	case s.First != first || first%sheaves.MaxTasks != 0 || first >= tasks || uint64(len(s.Tasks)) != min(sheaves.MaxTasks, tasks-first):
		return nil, fmt.Errorf("the sheaf has %d tasks starting at task %d", len(s.Tasks), s.First)
	}
	return s, err
}

// keys brings the keys that are public of those that lots were drawn with.
func (f *fetcher) keys(ctx context.Context, epochs []uint32) (logKey string, err error) {
	if len(epochs) == 0 {
		return "", nil
	}
	keys, err := f.source.Keys(ctx, epochs)
	if err != nil {
		return "", fmt.Errorf("spot-check lottery keys: %w", err)
	}
	for _, epoch := range epochs {
		if proof, ok := keys.Proofs[epoch]; ok {
			if err := f.dir.write(keyName(epoch), false, proof); err != nil {
				return "", err
			}
		}
	}
	return keys.Log, nil
}

const maxProof = 256 << 10

// evidenceCheck compares the results of level 0 with their sheaves, and draws the lots again.
type evidenceCheck struct {
	*verifier
	job  task.JobID
	spec *task.JobSpec
	lots Lots

	names map[uint64]string // of the files of sheaves that were not read yet, by their first task
	first uint64            // of the sheaf that the last result is in
	name  string            // of its file
	sheaf *sheaves.Sheaf    // nil: it is not there, or cannot be read
	seen  int               // results that are in it
}

// evidenceOf prepares the check. There is none for a job without a bound.
func (v *verifier) evidenceOf(m *Manifest, spec *task.JobSpec, options *VerifyOptions) *evidenceCheck {
	if spec == nil || spec.Check.Bound == 0 {
		return nil
	}
	e := &evidenceCheck{verifier: v, job: m.Job, spec: spec, names: map[uint64]string{}, first: task.MaxTasks}
	if m.Evidence == nil {
		v.report.add(manifestName, "the job has an error-rate bound, but there is no record of how its results were checked")
		return e
	}
	e.list(m.Evidence.Root)
	if m.Evidence.LogKey == "" {
		return e
	}
	if options.LogKey != "" && strings.TrimSpace(options.LogKey) != m.Evidence.LogKey {
		v.report.add(manifestName, "the lottery keys come from the log with key %s, expected %s", m.Evidence.LogKey, options.LogKey)
	}
	if options.OpenProof != nil {
		e.readKeys(m.Evidence.LogKey, options.OpenProof)
	}
	return e
}

// list finds the sheaves that are there, by their names.
func (e *evidenceCheck) list(root task.Digest) {
	var tree task.Tree
	for _, f := range e.entries(sheavesName) {
		name := sheavesName + "/" + f.Name()
		number, digest, _ := strings.Cut(f.Name(), "-")
		first, err := strconv.ParseUint(number, 10, 64)
		var d task.Digest
		if err != nil || d.UnmarshalText([]byte(digest)) != nil || sheafName(first, d) != name {
			e.extra(name, f)
			continue
		}
		e.names[first] = name
		tree.Add(d[:])
	}
	got := task.Digest{}
	if tree.Size() > 0 {
		got = tree.Root()
	}
	if got != root {
		e.report.add(sheavesName, "files were added or removed: their names hash to the root %s, but the manifest says %s", showRoot(got), showRoot(root))
	}
}

// entries are those of a folder that may be missing.
func (v *verifier) entries(dir string) []fs.DirEntry {
	if _, err := v.root.Lstat(dir); err != nil {
		return nil
	}
	files, err := readFolder(v.root, dir)
	if err != nil {
		v.unreadable(dir, err)
	}
	return files
}

// readKeys reads the keys that are here, each with the proof that the log has it.
func (e *evidenceCheck) readKeys(logKey string, open func(proof []byte, logKey string) ([]byte, error)) {
	for _, f := range e.entries(keysName) {
		name := keysName + "/" + f.Name()
		proof, err := readRegular(e.root, name, maxProof)
		if err != nil {
			e.unreadable(name, err)
			continue
		}
		entry, err := open(proof, logKey)
		if err != nil {
			e.report.add(name, "invalid proof of the lottery key: %v", err)
			continue
		}
		said, err := protocol.DecodeLogEntry(entry)
		a, ok := said.What.(*protocol.AnnouncedEpoch)
		if err != nil || !ok || a.Key.IsZero() || a.Epoch > math.MaxUint32 || keyName(uint32(a.Epoch)) != name {
			e.report.add(name, "the proof is not for the key that the file name indicates")
			continue
		}
		if task.Sum(a.Key[:]) != a.Hash {
			e.report.add(name, "the key does not match the announced hash")
			continue
		}
		e.lots.Add(uint32(a.Epoch), a.Key)
	}
}

// result checks the evidence for one result. They come in the order of the tasks.
func (e *evidenceCheck) result(r *ResultLine) {
	if first := r.Index / sheaves.MaxTasks * sheaves.MaxTasks; first != e.first {
		e.end()
		e.first, e.seen, e.name = first, 0, e.names[first]
		delete(e.names, first)
		if e.name != "" {
			e.sheaf = e.read()
		}
	}
	if e.sheaf == nil {
		if r.Verdict == protocol.VerdictAccepted && r.ReusedFrom == nil {
			e.lots.Waiting++
		}
		return
	}
	e.seen++
	t := e.sheaf.Task(r.Index)
	if t == nil || (t.Fail != 0) != (r.Verdict == protocol.VerdictFailed) || t.Fail == 0 && (t.Result.Exit != r.Exit || t.Result.Output != r.Output) {
		e.report.add(e.name, "task %d: the result differs from the one in %s", r.Index, resultsName(0))
		return
	}
	if t.Reused() || r.ReusedFrom != nil { // its lot was drawn in the job that computed it
		if !e.spec.Reuse || !t.Reused() || r.ReusedFrom == nil || *r.ReusedFrom != (protocol.TaskName{Job: t.Origin.Job, Task: t.Origin.Index}) {
			e.report.add(e.name, "task %d: the job, %s and this file do not agree on where the task's result came from", r.Index, resultsName(0))
		}
		return
	}
	if err := e.lots.Check(e.sheaf, r.Index); err != nil {
		e.report.add(e.name, "task %d: %v", r.Index, err)
	}
}

func (e *evidenceCheck) end() {
	if e.sheaf != nil && e.seen != len(e.sheaf.Tasks) {
		e.report.add(e.name, "contains %d tasks, but %s has results for %d of them", len(e.sheaf.Tasks), resultsName(0), e.seen)
	}
	e.sheaf = nil
}

func (e *evidenceCheck) finish() {
	e.end()
	for _, first := range slices.Sorted(maps.Keys(e.names)) {
		e.report.add(e.names[first], "%s has no results for the tasks in this file", resultsName(0))
	}
	e.report.Lots, e.report.Waiting, e.report.Checked = e.lots.Drawn, e.lots.Waiting, e.lots.Checked
}

func (e *evidenceCheck) read() *sheaves.Sheaf {
	b, err := readRegular(e.root, e.name, sheaves.MaxBytes)
	if err != nil {
		e.unreadable(e.name, err)
		return nil
	}
	if d := task.Sum(b); sheafName(e.first, d) != e.name {
		e.report.add(e.name, "the file was modified: its digest is %s", d)
		return nil
	}
	s, err := decodeSheaf(b, e.job, e.spec, e.first)
	if err != nil {
		e.report.add(e.name, "the contents do not match the file name: %v", err)
		return nil
	}
	return s
}
