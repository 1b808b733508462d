package batch

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Reason says why a run ended.
type Reason string

// The reasons.
const (
	TimeUp      Reason = "time"
	Idle        Reason = "idle"
	Signalled   Reason = "signal"
	Unreachable Reason = "unreachable"
	Failed      Reason = "error"
)

var reasonTexts = map[Reason]string{
	TimeUp:      "the time is up",
	Idle:        "there was nothing to compute",
	Signalled:   "a signal asked the client to stop",
	Unreachable: "the cluster did not answer",
	Failed:      "the client could not continue",
}

// Summary adds up a run's work for all its clusters.
type Summary struct {
	Reason      Reason  `json:"reason"`
	Seconds     float64 `json:"seconds"`
	Computed    uint64  `json:"computed"`
	Delivered   uint64  `json:"delivered"` // includes results that the cluster no longer needed
	Undelivered int     `json:"undelivered"`
	Failed      uint64  `json:"failed"`
	Returned    int     `json:"returned"`
	Downloaded  int64   `json:"downloaded_bytes"`
	Shared      int64   `json:"shared_cache_bytes"`
	Clusters    int     `json:"clusters"`   // at which the host enrolled
	SignedOff   int     `json:"signed_off"` // of those, how many confirmed its farewell

	Unconfirmed []string `json:"unconfirmed,omitempty"` // the addresses of the others

	latest map[task.ClusterID]client.Outcome // a partner gets a new agent whenever its agreement resumes
}

func (s *Summary) add(o client.Outcome) {
	s.Computed += o.Computed
	s.Delivered += o.Acknowledged + o.Unneeded
	s.Undelivered += o.Undelivered
	s.Failed += o.Failed
	s.Returned += o.Returned
	s.Downloaded += o.Downloaded
	s.Shared += o.Shared
	if !o.Enrolled {
		return
	}
	if s.latest == nil {
		s.latest = map[task.ClusterID]client.Outcome{}
	}
	s.latest[o.Cluster], s.Unconfirmed = o, nil
	for _, last := range s.latest {
		if !last.SignedOff {
			s.Unconfirmed = append(s.Unconfirmed, control.PartnerAddress(last.Address))
		}
	}
	slices.Sort(s.Unconfirmed)
	s.Clusters, s.SignedOff = len(s.latest), len(s.latest)-len(s.Unconfirmed)
}

// err returns an error if the run lost results, or ended without contact to any of its clusters.
func (s *Summary) err() error {
	switch {
	case s.Undelivered > 0:
		return fmt.Errorf("%w: %s could not be delivered in time, and will be computed again", remote.ErrUnreachable, terminal.Plural(s.Undelivered, "result"))
	case s.Clusters > 0 && s.SignedOff == 0:
		return fmt.Errorf("%w: this host could not sign off; the cluster will retire it automatically", remote.ErrUnreachable)
	}
	return nil
}

// Lines returns the summary as sentences.
func (s *Summary) Lines() []string {
	lines := []string{fmt.Sprintf("Stopped after %s: %s.", quantity.DurationText(time.Duration(s.Seconds)*time.Second), reasonTexts[s.Reason])}
	if s.Clusters == 0 {
		return lines
	}
	farewell := fmt.Sprintf("Signed off from %d of %s.", s.SignedOff, terminal.Plural(s.Clusters, "cluster"))
	if s.Clusters == 1 && s.SignedOff == 1 {
		farewell = "Signed off from the cluster."
	}
	if len(s.Unconfirmed) > 0 {
		farewell += fmt.Sprintf(" No confirmation came from %s, which will retire this host automatically.", strings.Join(s.Unconfirmed, " or "))
	}
	return append(lines,
		fmt.Sprintf("Tasks: %d computed, %d delivered, %d failed, %d returned unfinished.", s.Computed, s.Delivered, s.Failed, s.Returned),
		fmt.Sprintf("Files: %s downloaded, %s from the shared cache.", quantity.BytesText(s.Downloaded), quantity.BytesText(s.Shared)),
		farewell)
}
