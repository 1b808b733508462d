package fleet

import (
	"bytes"
	"context"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// audits counts who decided what is right, where several were asked.
type audits struct {
	of      []string // owner of each kind of hosts
	checked int      // results that several hosts computed
	alone   int      // of these, such as hosts of one owner alone did
	owned   bool     // somebody has many hosts
}

func newAudits(w *World) audits {
	a := audits{}
	for i := range w.scenario.Hosts {
		a.of = append(a.of, w.scenario.Hosts[i].Owner)
		a.owned = a.owned || w.scenario.Hosts[i].Owner != ""
	}
	return a
}

// seal drops the records of released results, as a leader does once their sheaf is on a
// majority of disks.
func (w *World) seal(ctx context.Context, stage task.StageID, chunk uint64) error {
	s := w.cluster.State
	sheaf, late := s.Collect(stage, chunk, &w.room)
	k := &w.scenario.Projects[w.projects[w.jobs[s.Stage(stage).Job].project].kind]
	if k.Check.Bound || k.Check.Replicate > 1 {
		w.audit(sheaf)
	}
	body := sheaf.Append(nil)
	digest := task.Sum(body)
	if k.Check.Bound {
		if err := w.cluster.Disk.Put(ctx, digest, int64(len(body)), bytes.NewReader(body)); err != nil {
			return err
		}
	}
	_, err := w.cluster.Apply(&state.Seal{Stage: stage, Chunk: chunk, Sheaf: digest, Late: late})
	return err
}

// audit looks at who computed what is released.
func (w *World) audit(sheaf *sheaves.Sheaf) {
	for i := range sheaf.Tasks {
		results, owner, alone := 0, "", true
		for _, a := range sheaf.Tasks[i].Attempts {
			if !a.End.HasResult() {
				continue
			}
			id, _, _ := w.cluster.State.HostByKey(sheaf.Hosts[a.Host])
			of := w.audits.of[w.machines[w.byHost[id]].kind]
			alone = alone && of != "" && (results == 0 || of == owner)
			owner = of
			results++
		}
		if results > 1 {
			w.audits.checked++
			if alone {
				w.audits.alone++
			}
		}
	}
}
