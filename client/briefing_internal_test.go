package client

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestBriefingIsCleanedAndExpires(t *testing.T) {
	job, now := task.JobID{1}, time.Now()
	h := &held{attempt: protocol.Attempt{Task: task.Task{Job: job}, Version: protocol.Signed{App: "python"}}}
	r := &run{queue: []*held{h}}
	r.takeBriefing(now, nil, nil)
	if got := h.subject().Title(); got != "python" || r.totals != nil {
		t.Errorf("with an older coordinator, got the title %q and the totals %v", got, r.totals)
	}
	r.takeBriefing(now, &protocol.Briefing{
		Totals: protocol.Totals{Name: "Zoë\u202e", Team: &protocol.ListedTeam{Name: "Club\n"}},
		Jobs:   []protocol.JobBrief{{Job: job, Name: "fold\x1b", Description: strings.Repeat("x", 5000)}},
	}, nil)
	if got := h.subject().Title() + r.totals.Name + r.totals.Team.Name; got != "foldZoëClub" || len(h.brief.Description) != protocol.MaxDescription {
		t.Errorf("got the names %q, and a description of %d bytes", got, len(h.brief.Description))
	}
	if fresh, later := r.knownJobs(now), r.knownJobs(now.Add(briefLasts)); len(fresh) != 1 || len(later) != 0 {
		t.Errorf("the agent knows %v at first, and %v after the description has expired", fresh, later)
	}
}

func TestProfileIsCleanedAndKept(t *testing.T) {
	r := new(run)
	r.takeBriefing(time.Now(), &protocol.Briefing{Profile: &protocol.Profile{
		Name: "Grid", Institution: "\x1b[2J", Contact: "javascript:alert(1)", News: make([]protocol.NewsItem, 1000), Changed: 7,
	}}, nil)
	r.takeBriefing(time.Now(), &protocol.Briefing{}, nil)
	if p := r.profile; p.Name+p.Institution+p.Contact != "Grid" || len(p.News) != 1 || p.Changed != 7 {
		t.Errorf("got %+v", p)
	}
}
