package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func (v view) policy() protocol.PolicyView {
	c := v.Cluster()
	out := protocol.PolicyView{Policy: c.Policy, Time: c.Now}
	if c.From != 0 {
		coming := c.Coming
		out.Coming, out.From = &coming, c.From
	}
	return out
}

const leastResults = 100 // how many results a day needs before shares of it are shown

func (v view) shares() protocol.SharesView {
	today, waiting := v.Shares.Today(), v.Shares.ClassWaits()
	out := protocol.SharesView{Day: today.Day, Time: v.Cluster().Now, Projects: []protocol.ProjectPart{}}
	enough := v.Cluster().Day.Results >= leastResults
	for _, c := range today.Classes {
		one := protocol.ClassToday{Class: c.Class, Floor: c.Floor, Waiting: waiting[c.Class]}
		if enough {
			part := percent(c.Used, today.Used)
			one.Part = &part
		}
		if enough && c.While > 0 {
			got := percent(c.Got, c.While)
			one.Got = &got
		}
		out.Classes = append(out.Classes, one)
	}
	for _, p := range today.Projects {
		if part := percent(p.Used, today.Used); enough && part > 0 {
			out.Projects = append(out.Projects, protocol.ProjectPart{Project: p.Project, Class: p.Class, Part: part})
		}
	}
	return out
}

// percent is a part of a whole, rounded; credits are far from the end of 64 bits.
func percent(part, whole uint64) uint8 {
	if whole == 0 {
		return 0
	}
	return uint8((part*100 + whole/2) / whole)
}

func (s *Server) waits() protocol.WaitsView {
	now := s.cfg.Node.Now()
	out := protocol.WaitsView{Time: now}
	s.view(func(v view) {
		out.Promises = v.Shares.Promises()
		for class := range charter.Class(charter.Classes) {
			out.Classes = append(out.Classes, v.classWait(class, now))
		}
	})
	return out
}

func (v view) classWait(class charter.Class, now task.Millis) protocol.ClassWait {
	seen := v.Shares.WaitsOf(class)
	return protocol.ClassWait{Class: class, Waiting: v.Shares.ClassWaits()[class], Wait: v.Shares.Forecast(class, now), Forecasts: seen.Given, Held: seen.Held}
}

// here is how lately a machine must have called to count as one of the fleet.
const here = task.Millis(time.Hour / time.Millisecond)

func (s *Server) quote(r *http.Request) (any, error) {
	project := r.PathValue("project")
	credit, err1 := numberInPath(r, "credit", 64)
	memory, err2 := numberInPath(r, "memory", 64)
	meter, err3 := numberInPath(r, "meter", 16)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	reader, now := s.reader(r), s.cfg.Node.Now()
	able, cores := s.able(memory, task.PlatformOf(uint16(meter)), now-here)
	var out protocol.QuoteView
	s.view(func(v view) {
		account, _ := v.AccountByKey(reader) // 0: somebody new
		class := v.Shares.ClassFor(project, account)
		runs := v.Shares.RunsOf(credit)
		out = protocol.QuoteView{
			ClassWait: v.classWait(class, now), Policy: v.Cluster().Policy, Share: v.Shares.ShareOf(class, account), Time: now,
			Run: runs.Forecast(nil), Runs: runs.Given, RunsHeld: runs.Held, Able: able, Cores: cores,
		}
	})
	return out, nil
}

// able is how many accounts have machines that called since then and offer so much memory, and how many cores were
// there. For a native program, only the largest class of processors counts.
func (s *Server) able(memory uint64, platform task.Platform, since task.Millis) (most int, cores uint64) {
	accounts := map[task.Class]*pages.Set[task.AccountID]{}
	scan(s, (*state.Registry).ActiveHosts, func(_ view, _ task.HostID, h *state.Host) {
		if !h.Computes() || h.Seen <= since {
			return
		}
		cores += uint64(h.Facts.Cores)
		class := task.Class{}
		if platform.Native() {
			class = h.Facts.Class()
		}
		if class.Platform != platform || h.Facts.Memory != 0 && h.Facts.Memory < memory { // 0: not said
			return
		}
		if accounts[class] == nil {
			accounts[class] = &pages.Set[task.AccountID]{}
		}
		accounts[class].Put(h.Account, true)
		most = max(most, accounts[class].Len())
	})
	return most, cores
}

// forecast is how long a job will wait for its first result. It refuses a deadline by which most jobs have not even
// that.
func (s *Server) forecast(p *protocol.Submit, sender task.Key) (f charter.Forecast, err error) {
	now := s.cfg.Node.Now()
	s.view(func(v view) {
		account, _ := v.AccountByKey(sender)
		class := v.Shares.ClassFor(p.Project, account)
		f = v.Shares.Forecast(class, now)
		if p.Within > 0 && uint64(p.Within) < f.Most {
			err = protocol.Refuse(protocol.CodeInvalid, "the job is to be done within %s, and 1 in 10 of the class %s waits longer than %s for its first result; ask for more time, or for none",
				took(p.Within), class, took(task.Millis(f.Most)))
		}
	})
	return f, err
}

const keptDays = 30 // how many days' accounts are shown

// days are the accounts of past days.
type days struct {
	mu sync.Mutex
	logCursor
	found []protocol.AnnouncedDay
}

func (d *days) read(ctx context.Context, log Log, size uint64) ([]protocol.AnnouncedDay, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.advance(ctx, log, size, "day", func(entry []byte) error {
		var day protocol.AnnouncedDay
		if err := json.Unmarshal(entry, &day); err != nil {
			return err
		}
		d.found = append(d.found, day)
		return nil
	})
	if err != nil {
		return nil, err
	}
	d.found = d.found[max(0, len(d.found)-keptDays):]
	return append([]protocol.AnnouncedDay{}, d.found...), nil
}

func (s *Server) pastDays(ctx context.Context) (protocol.DaysView, error) {
	var size uint64
	s.view(func(v view) { size, _ = v.Log.Tree() })
	found, err := s.days.read(ctx, s.cfg.Log, size)
	return protocol.DaysView{Days: found}, err
}

func (s *Server) keyEntry(r *http.Request) ([]byte, error) {
	epoch, err := numberInPath(r, "epoch", 32)
	if err != nil {
		return nil, err
	}
	var entry uint64
	told := false
	s.view(func(v view) { entry, told = v.Epochs.Told(epoch) })
	if !told {
		return nil, protocol.Refuse(protocol.CodeNotFound, "the key of epoch %d is not published: some results that were drawn with it are not final, or not sealed", epoch)
	}
	return fmt.Appendf(nil, "%d\n", entry), nil
}

// serveTile sends a tile. If it is not here yet, the leader may have it.
func (s *Server) serveTile(w http.ResponseWriter, r *http.Request) error {
	b, err := s.cfg.Log.Tile(r.Context(), r.PathValue("path"))
	if protocol.HasCode(err, protocol.CodeNotFound) && !s.cfg.Node.Serving() {
		if s.passOn(w, r) {
			return nil
		}
		err = consensus.ErrNotLeader
	}
	if err == nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
		_, _ = w.Write(b) // see sendJSON
	}
	return err
}

func (s *Server) text(read func(*http.Request) ([]byte, error)) http.HandlerFunc {
	return s.try(func(w http.ResponseWriter, r *http.Request) error {
		b, err := read(r)
		if err == nil {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			w.Header().Set("Cache-Control", "no-cache")
			_, _ = w.Write(b) // see sendJSON
		}
		return err
	})
}
