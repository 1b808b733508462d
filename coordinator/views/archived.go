package views

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrArchived is returned by WithJob if the job has left the state. Status still describes such a job.
var ErrArchived = errors.New("the job is archived")

// Limits on the pages that one request reads.
const (
	archiveWait  = 10 * time.Second
	archiveBytes = 16 << 20
)

// Record describes a forgotten job or chain that is about to be archived.
func Record(v *state.State, id task.JobID) (r archive.Record, err error) {
	if _, ok := v.Archive.Find(id); ok {
		return r, ErrArchived
	}
	h, _ := v.Holding(id)
	publisher := v.Account(h.Account).Key
	var view protocol.JobView
	if h.IsChain && v.Chains.Hidden(h.Chain) { // its names and specifications are erased
		view = ChainRow(v, h.Chain, task.Key{})
	} else if h.IsChain {
		view, r.Spec = chainView(v, h.Chain, publisher, &Census{}), protocol.EncodeChain(v.Chains.Spec(h.Chain))
		r.Row, err = json.Marshal(ChainRow(v, h.Chain, publisher))
	} else if v.Work.Hidden(h.Job) { // likewise
		view = Job(v, h.Job, task.Key{}, &Census{})
	} else {
		j, _ := v.Job(h.Job)
		view, r.Spec = Job(v, h.Job, publisher, &Census{}), j.Spec
	}
	if err == nil {
		r.View, err = json.Marshal(view)
	}
	r.ID = id
	return r, err
}

// archived returns the view and the specification of a job or chain for which WithJob has returned ErrArchived.
func (s *Reader) archived(text string, reader task.Key) (view protocol.JobView, spec []byte, err error) {
	id, _ := task.ParseJobID(text)
	var page task.Digest
	s.Node.View(func(v *state.State) {
		stub, _ := v.Archive.Find(id)
		page = v.Archive.PageOf(stub)
	})
	ctx, cancel := context.WithTimeout(context.Background(), archiveWait)
	defer cancel()
	records, err := s.Archive.Page(ctx, page)
	for _, r := range records {
		if r.ID == id {
			view, err = s.refresh(r.View, reader)
			return view, r.Spec, err
		}
	}
	return view, nil, fmt.Errorf("the record of the forgotten job %s: %w", id, cmp.Or(err, errors.New("it is missing from its page")))
}

// stubRow returns what the state still knows about an archived job or chain. It lacks the name and the progress.
func stubRow(v *state.State, stub state.Stub) protocol.JobView {
	p := v.Project(stub.Project)
	out := protocol.JobView{
		Job: stub.ID, Project: p.Name, Publisher: v.Account(p.Owner).Key, Class: v.Shares.ClassOf(stub.Project),
		State: jobStates[stub.State], Submitted: stub.Submitted, Continues: stub.Parent, Levels: []protocol.LevelView{},
		Retention: &protocol.Retention{Cause: stub.Cause, Forgotten: 1000 * task.Millis(stub.Forgotten)},
	}
	if stub.Kind == state.StubChain {
		out.Chain = &protocol.ChainView{}
	} else {
		out.Levels = []protocol.LevelView{{}} // clients expect every job to have a first level
	}
	return out
}

// completeRows replaces stub rows by the full rows in some pages. A row stays as it is if its page is unreadable, or
// beyond the request's limits.
func (s *Reader) completeRows(ctx context.Context, rows map[task.JobID]*protocol.JobView, pages []task.Digest, reader task.Key) {
	ctx, cancel := context.WithTimeout(ctx, archiveWait)
	defer cancel()
	read := 0
	for _, page := range pages {
		if read >= archiveBytes || ctx.Err() != nil {
			return
		}
		records, _ := s.Archive.Page(ctx, page)
		for _, r := range records {
			read += len(r.Spec) + len(r.View)
			if rows[r.ID] == nil {
				continue
			}
			if len(r.Row) == 0 {
				r.Row = r.View
			}
			if full, err := s.refresh(r.Row, reader); err == nil {
				*rows[r.ID] = full
			}
		}
	}
}

// refresh decodes a stored view, and updates the fields that depend on the reader or on the cluster's present state.
func (s *Reader) refresh(stored []byte, reader task.Key) (out protocol.JobView, err error) {
	if err := json.Unmarshal(stored, &out); err != nil {
		return out, err
	}
	if out.Sample.Checked() { // earlier releases stored every matching sample as certified
		out.Sample.Grade()
	}
	if out.Private != nil && reader != out.Publisher {
		out.Private.Readers = nil
	}
	s.Node.View(func(v *state.State) {
		out.Class, out.Reason = v.Shares.ClassFor(out.Project, 0), visibleReason(v, out.Reason, out.Publisher, reader)
		if r := out.Retention; r != nil {
			r.Reason, r.Operator = visibleReason(v, r.Reason, out.Publisher, reader), operatorName(v, r)
		}
		for i, site := range out.Sites {
			id, _ := v.AccountByKey(site.Account)
			out.Sites[i].Name, out.Sites[i].Removed = v.Account(id).Site, !v.Cluster().Trusts(id)
		}
	})
	return out, nil
}
