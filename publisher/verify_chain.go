package publisher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ChainReport says what VerifyChain found. The numbers and problems of Report are those of all jobs together.
type ChainReport struct {
	Report
	Chain   *ChainManifest // nil where it cannot be read
	Jobs    int            // that were verified
	Marked  int            // of Jobs: went on from a result that was corrected later
	Outside []task.JobID   // whose results the chain read, and the folder does not hold
}

// VerifyChain is Verify for the folder of a chain. Beside each job it checks that the job is the one that follows from
// the chain's specification and the results before it, that no round is missing, and the chain's root, which is what
// options.ResultRoot is compared with. options.ReduceRoot is that of the last job.
func VerifyChain(ctx context.Context, dir string, options VerifyOptions) (*ChainReport, error) {
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	defer root.Close()
	found := &ChainReport{}
	v := &chainVerifier{verifier: verifier{root: root, report: &found.Report, progress: options.Progress}, found: found, options: options, ends: map[string]*link{}}
	if v.folder = v.chain(dir); v.folder != nil {
		found.Chain, found.Statement = &v.folder.Manifest, v.folder.Known()
		if err := v.run(ctx); err != nil {
			return found, err
		}
	}
	return found, found.err()
}

// chain reads a chain's manifest and specification; nil: they are of no use.
func (v *verifier) chain(dir string) *ChainFolder {
	m, err := readChainManifest(v.root)
	if err != nil {
		v.report.add(chainManifestName, "%v", err)
		return nil
	}
	if !m.Finished {
		v.report.add(chainManifestName, "the command that wrote this directory was interrupted; run that command again to resume")
		return nil
	}
	b, ok := v.readChecked(chainSpecName, protocol.MaxChain, m.SpecDigest)
	if !ok {
		return nil
	}
	chain, err := protocol.DecodeChain(b)
	if err != nil {
		v.report.add(chainSpecName, "%v", err)
		return nil
	}
	v.identity(chainSpecName, b, m.Chain, m.Salt, m.Format)
	if m.Name != chain.Name || !slices.EqualFunc(m.Steps, chain.Steps, func(held ManifestStep, s task.Step) bool {
		return fits(&s, held.Name, len(held.Rounds), m.State)
	}) {
		v.report.add(chainManifestName, "does not describe the same chain as %s", chainSpecName)
		return nil
	}
	return &ChainFolder{Dir: dir, Manifest: *m, Chain: chain}
}

type chainVerifier struct {
	verifier
	found   *ChainReport
	options VerifyOptions
	folder  *ChainFolder
	ends    map[string]*link // the last job of each step that is done
}

// link is a job that others went on from.
type link struct {
	*JobFolder
	marked bool
}

func (v *chainVerifier) run(ctx context.Context) error {
	m := &v.folder.Manifest
	for i := range m.Steps {
		for k := range m.Steps[i].Rounds {
			if err := v.job(ctx, i, uint32(k+1)); err != nil {
				return err
			}
		}
	}
	for _, name := range v.folder.strays(v.root) {
		v.report.add(name, "not part of the fetched results; move it elsewhere")
	}
	if len(v.report.Problems) > 0 { // what follows from damaged jobs says nothing new
		return nil
	}
	roots := make([][]task.RoundRoots, len(m.Steps))
	for i := range m.Steps {
		if roots[i] = v.step(i); len(v.report.Problems) > 0 {
			return nil
		}
	}
	var root, reduced task.Digest
	var result []task.OutputFile
	if m.State == stateDone {
		last := v.ends[m.Steps[len(m.Steps)-1].Name]
		root, reduced, result = task.ChainRoot(roots), last.Manifest.ReduceRoot, copied(last.JobFolder)
	}
	if root != m.ResultRoot {
		v.report.add(chainManifestName, "the jobs hash to the root %s, but the manifest says %s", showRoot(root), showRoot(m.ResultRoot))
	}
	v.known(chainManifestName, "result", v.options.ResultRoot, root)
	v.known(chainManifestName, "reduce", v.options.ReduceRoot, reduced)
	v.fingerprint(chainManifestName, v.options.Fingerprint, v.folder.Fingerprint())
	if len(result) > 0 {
		if err := v.uncounted(ctx, resultName, result); err != nil {
			return err
		}
	}
	v.expected = map[string]bool{chainManifestName: true, chainSpecName: true, stepsName: true, resultName: len(result) > 0, earlierName: m.Cluster.IsZero()}
	err := v.inputs(ctx, m.Inputs, v.folder.listInputs)
	v.extras()
	return err
}

// job verifies one job by itself.
func (v *chainVerifier) job(ctx context.Context, step int, round uint32) error {
	name := roundFolder(&v.folder.Chain.Steps[step], round)
	r, err := Verify(ctx, v.folder.JobDir(step, round), VerifyOptions{LogKey: v.options.LogKey, OpenProof: v.options.OpenProof, Progress: v.progress})
	if errors.Is(err, ErrManifest) {
		v.report.add(name, "it is missing, or has no %s", manifestName)
		return nil
	} else if err != nil && !errors.Is(err, ErrNotVerified) {
		return err
	}
	if m := &v.folder.Manifest; err == nil && (r.Manifest.Job != m.Steps[step].Rounds[round-1].Job || r.Manifest.Cluster != m.Cluster) {
		r.add(manifestName, "describes job %s, but %s lists a different job", r.Manifest.Job, chainManifestName)
	}
	v.report.include(name, r)
	v.found.Jobs++
	return nil
}

// include adds the report of a folder inside.
func (r *Report) include(dir string, part *Report) {
	for _, p := range part.Problems {
		r.add(dir+"/"+p.File, "%s", p.Text)
	}
	r.Counts.add(part.Counts)
	r.More += part.More
	r.Provisional += part.Provisional
	r.TakenOver += part.TakenOver
	r.Errata += part.Errata
	r.Checked += part.Checked
	r.Lots += part.Lots
	r.Waiting += part.Waiting
	r.Native = r.Native || part.Native
	r.TrustedSites = r.TrustedSites || part.TrustedSites
	r.Sites = protocol.AddSiteResults(r.Sites, part.Sites...)
}

// step checks that each job of a step follows from those before it, and gives their roots.
func (v *chainVerifier) step(i int) (roots []task.RoundRoots) {
	s := &v.folder.Chain.Steps[i]
	var previous *link
	for k, held := range v.folder.Manifest.Steps[i].Rounds {
		round := uint32(k + 1)
		job, err := ReadJobFolder(v.folder.JobDir(i, round))
		if err != nil {
			v.report.add(roundFolder(s, round), "%v", err)
			return nil
		}
		results, marked, err := v.readBy(job, s, previous)
		want := s.Round(round, results)
		want.Private = job.Spec.Private // a reused job has the salt of the chain that began it
		if err == nil && task.Sum(protocol.EncodeSpec(want)) != job.Manifest.SpecDigest {
			err = errors.New("the job does not match the chain's specification and the preceding results")
		}
		if err != nil {
			v.report.add(roundFolder(s, round)+"/"+specName, "%v", err)
			return nil
		}
		if previous, roots = (&link{job, marked || held.Marked}), append(roots, job.Roots()); previous.marked {
			v.found.Marked++
		}
	}
	switch full := len(roots) == int(max(1, s.Rounds)) && !s.UntilEnough; {
	case previous != nil && previous.Manifest.Complete() && (full || previous.Result().Enough() || previous.resultWith(nil).Enough()):
		v.ends[s.Name] = previous
	case v.folder.Manifest.State == stateDone:
		v.report.add(stepsName+"/"+s.Name, "the chain is marked as done, but this step has not finished")
	}
	return roots
}

// readBy are the results that a job of a step must have read, and whether one of them was wrong or marked.
func (v *chainVerifier) readBy(job *JobFolder, s *task.Step, previous *link) (results []task.Input, marked bool, err error) {
	links := s.After
	if previous != nil {
		links = append(slices.Clip(links), task.Link{Name: task.PreviousRound})
	}
	for _, l := range links {
		from := v.ends[l.Name]
		if l.Name == task.PreviousRound {
			from = previous
		}
		read := linked(job.Spec, l)
		if !l.Job.IsZero() {
			if results = append(results, read...); !slices.Contains(v.found.Outside, l.Job) {
				v.found.Outside = append(v.found.Outside, l.Job)
			}
			continue
		}
		if from == nil || !from.Manifest.Complete() {
			return nil, false, fmt.Errorf("depends on %s, which is incomplete in this directory", l.Name)
		}
		result, stale := from.asRead(l.Name, read)
		if from == previous && result.Enough() {
			return nil, false, errors.New("the previous round already ended the step by creating /out/enough")
		}
		results, marked = append(results, result.ResultFiles(l.Name)...), marked || stale || from.marked
	}
	return results, marked, nil
}

// asRead is a job's result with those of its errata that were known to a job which read some files of it, and whether
// others came later.
func (j *JobFolder) asRead(name string, read []task.Input) (result *task.JobResult, stale bool) {
	right, known := j.Result(), maps.Clone(j.corrected)
	files := right.ResultFiles(name)
	maps.DeleteFunc(known, func(index uint64, _ outcome) bool {
		dir := task.ResultsDir + "/" + name + "/"
		if right.Tasks > 1 {
			dir += task.ReduceInputDir(index) + "/"
		}
		return !slices.Equal(within(read, dir), within(files, dir))
	})
	return j.resultWith(known), len(known) < len(j.corrected)
}

// linked returns the results that a job has read through a link.
func linked(spec *task.JobSpec, l task.Link) []task.Input {
	return within(spec.Results, task.ResultsDir+"/"+l.Name+"/")
}

func within(files []task.Input, dir string) []task.Input {
	return slices.DeleteFunc(slices.Clone(files), func(f task.Input) bool { return !strings.HasPrefix(f.Path, dir) })
}
