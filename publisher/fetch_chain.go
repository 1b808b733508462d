package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// FetchChain is Fetch for a chain, as a view shows it: each job that has begun gets a folder of its own.
// options.OnlyReduced holds for the jobs that have a reduction.
func FetchChain(ctx context.Context, source Source, view *protocol.JobView, chain *task.Chain, dir string, options FetchOptions) (*Fetched, error) {
	if err := cmp.Or(checkChainView(view, chain), checkStatement(options.Statement)); err != nil {
		return nil, err
	}
	cluster, err := source.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	m := ChainManifest{Cluster: cluster, Chain: view.Job, Project: view.Project, Statement: options.Statement}
	if m.Salt, err = saltOf(view, protocol.EncodeChain(chain)); err != nil {
		return nil, err
	}
	progress := &meter{tell: options.Progress}
	var inputs inputFetcher
	inputs, m.Inputs = newInputFetcher(source, options, progress)
	folder, err := CreateChainFolder(dir, m, chain)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	all := &Fetched{Folder: folder}
	roots := make([][]task.RoundRoots, len(chain.Steps))
	for _, s := range view.Chain.Steps {
		progress.add(Progress{AllJobs: uint64(len(s.Rounds))})
	}
	var lost error
	for i, s := range view.Chain.Steps {
		// The chain's own directory has the statement and the inputs.
		own := FetchOptions{OnlyReduced: options.OnlyReduced && chain.Steps[i].Job.Reduce != nil, WithoutInputs: true, Parallel: options.Parallel}
		for k, r := range s.Rounds {
			f, err := Fetch(ctx, source, r.Job, folder.JobDir(i, uint32(k+1)), own)
			if protocol.HasCode(err, protocol.CodeDamaged) {
				lost = errors.Join(lost, err)
				continue
			} else if err != nil {
				return nil, err
			}
			folder.Add(i, ManifestRound{Job: r.Job, Marked: r.Marked})
			roots[i] = append(roots[i], f.Manifest.roots())
			all.add(f.Counts)
			all.Reused += f.Reused
			all.Errata += f.Errata
			progress.add(Progress{Jobs: 1})
		}
	}
	if lost != nil {
		return nil, lost
	}
	var root task.Digest
	if view.State == stateDone {
		root = task.ChainRoot(roots)
	}
	if err := sameRoot("the chain's root", view.ResultRoot, root); err != nil {
		return nil, err
	}
	if err := inputs.run(ctx, folder.writing, folder.listInputs, folder.Manifest.Inputs); err != nil {
		return nil, err
	}
	return all, folder.Finish(ctx, cleanText(view.State), root)
}

func checkChainView(view *protocol.JobView, chain *task.Chain) error {
	if err := task.CheckHandle(view.Project); err != nil {
		return wrongAnswer("the chain's project: %v", err)
	}
	if view.Chain == nil || !slices.EqualFunc(view.Chain.Steps, chain.Steps, func(v protocol.StepView, s task.Step) bool {
		return fits(&s, v.Name, len(v.Rounds), view.State)
	}) {
		return fmt.Errorf("%w: the steps of chain %s do not match its specification", ErrAnswer, view.Job)
	}
	return nil
}

// fits reports whether a step can have a name and so many jobs, in a chain of some state.
func fits(s *task.Step, name string, jobs int, state string) bool {
	return name == s.Name && jobs <= int(max(1, s.Rounds)) && (jobs > 0 || state != stateDone)
}
