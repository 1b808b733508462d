package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// The values of Statement.State.
const (
	SampleCertified   = "certified"     // a sample matched, and shows that at most CertifiedPercent can be wrong
	SampleSpotChecked = "spot_checked"  // a sample matched, but shows less
	SampleUncertified = "not_certified" // no check was finished
	SamplePending     = "pending"       // the results are not final
	SampleRefuted     = "refuted"       // some results are known to be wrong, and were not replaced
	SampleLocal       = "local"         // the author's own machine computed the results
)

// CertifiedPercent is the largest share of wrong results that a certificate may leave open.
const CertifiedPercent = 15

// Statement says what is known about some results, and about everything that they were computed from. A manifest's
// checksum covers its JSON, so fields may be added with omitempty, but never renamed or reordered.
type Statement struct {
	State       string  `json:"state"`
	Tasks       uint64  `json:"tasks"`                    // of level 0
	Units       uint64  `json:"units,omitempty"`          // that the sample was drawn from; missing if those are the tasks
	Unit        string  `json:"unit,omitempty"`           // call, request, or result for a mixture; missing for tasks
	Sample      uint64  `json:"sample,omitempty"`         // units that were drawn at random, recomputed, and match
	WrongAtMost uint64  `json:"wrong_at_most"`            // units, at 95 % confidence for the whole statement
	Rate        float64 `json:"rate,omitempty"`           // the least chance that a unit had of being drawn, in several jobs
	Failed      uint8   `json:"failed_samples,omitempty"` // how many samples have contained a wrong result
	Targeted    uint64  `json:"targeted,omitempty"`       // further units that match: disputed, extreme or read by other jobs
	Disputed    uint64  `json:"disputed,omitempty"`       // tasks with dissenting results that were not recomputed

	Unchecked uint64 `json:"reduction_unchecked,omitempty"` // tasks of a reduction that were not recomputed
	Errata    bool   `json:"with_errata,omitempty"`         // final results were corrected, and the statement is about the corrected ones
	Proof     bool   `json:"by_proof,omitempty"`            // the sample runs the job's proof program on the results, instead of recomputing them

	Jobs     int    `json:"jobs,omitempty"`     // that it covers; missing if there is only one
	Derived  bool   `json:"derived,omitempty"`  // some of those jobs have read the results of others
	Reported bool   `json:"reported,omitempty"` // some of the sample is only what the cluster says a referee has found
	Why      string `json:"why,omitempty"`      // why the results are unchecked or refuted, and what to do
}

// Unsampled returns the statement for a job that no sample has met.
func Unsampled(spec *task.JobSpec) Statement {
	s := Statement{State: SampleUncertified, Tasks: spec.Count(0), WrongAtMost: spec.Count(0), Proof: spec.Prove != nil}
	for level := uint8(1); level < spec.Levels(); level++ {
		s.Unchecked += spec.Count(level)
	}
	return s
}

// Is reports whether the statement is in a state. A job from before cluster version 4 has a nil one, which is in none.
func (s *Statement) Is(state string) bool { return s != nil && s.State == state }

// Checked reports whether a sample of the results has matched.
func (s *Statement) Checked() bool { return s.Is(SampleCertified) || s.Is(SampleSpotChecked) }

// Size returns the number of units.
func (s *Statement) Size() uint64 { return cmp.Or(s.Units, s.Tasks) }

// Grade sets the state that the figures of a matching sample deserve.
func (s *Statement) Grade() {
	s.State = SampleSpotChecked
	if s.Unchecked == 0 && 100*s.WrongAtMost <= CertifiedPercent*s.Size() {
		s.State = SampleCertified
	}
}

// maxUnits keeps percentages from overflowing.
const maxUnits = 1 << 50

// Valid reports whether a statement from outside has a known state, and figures that support it.
func (s Statement) Valid() bool {
	if !s.Checked() {
		return slices.Contains([]string{SampleUncertified, SamplePending, SampleRefuted, SampleLocal}, s.State)
	}
	graded := s
	graded.Grade()
	return s.Size() <= maxUnits && max(s.Sample, s.WrongAtMost) <= s.Size() && (s.Is(SampleSpotChecked) || graded == s)
}

// String returns the statement as a clause that can follow "the job is" or "the results are". The caller must make it
// printable if it came from somebody else.
func (s Statement) String() string {
	switch s.State {
	case SampleLocal:
		return "computed on the author's own machine, without volunteers"
	case SampleCertified, SampleSpotChecked:
		return s.finding()
	case SamplePending:
		return "not checked yet: " + s.Reason()
	case SampleRefuted:
		return "WRONG: " + s.Reason()
	}
	return "NOT checked: " + s.Reason()
}

// Reason says why results are unchecked or refuted.
func (s Statement) Reason() string {
	switch {
	case s.Why != "":
		return s.Why
	case s.State == SamplePending:
		return "some results are not final"
	case s.State == SampleRefuted:
		return "a referee found wrong results that were not replaced, or only convicted volunteers were left"
	}
	return "no sample confirms the results, so they rest on the volunteers' word"
}

// finding describes a sample that has matched.
func (s Statement) finding() string {
	text := strings.ReplaceAll(s.State, "_", "-")
	if s.Errata {
		text += " with the errata applied"
	}
	text += ": " + s.evidence()
	if s.Derived && s.WrongAtMost > 0 {
		text += "; a wrong one also spoils whatever was computed from it"
	}
	if s.Targeted > 0 {
		text += fmt.Sprintf("; targeted checks confirmed %s more", quantity.Grouped(s.Targeted))
	}
	if s.Disputed > 0 {
		text += fmt.Sprintf("; volunteers disagreed on %s of the other tasks", quantity.Grouped(s.Disputed))
	}
	if s.Unchecked > 0 {
		text += fmt.Sprintf("; %s of the reduction's tasks were not recomputed", quantity.Grouped(s.Unchecked))
	}
	if s.Reported {
		text += " (as the publisher or a referee reported to the cluster)"
	}
	return text
}

// evidence gives the sample's size and its bound.
func (s Statement) evidence() string {
	unit, size, jobs := cmp.Or(s.Unit, "task"), s.Size(), ""
	if s.Jobs > 1 {
		jobs = fmt.Sprintf(" in %s jobs", quantity.Grouped(uint64(s.Jobs)))
	}
	all, some := "was recomputed, and all results match", "were recomputed and match"
	if s.Proof {
		unit, all, some = "result", "has passed the job's proof program", "have passed the job's proof program"
	}
	if s.Sample == size {
		return fmt.Sprintf("every %s%s %s", unit, jobs, all)
	}
	bound := "no result is wrong"
	if s.WrongAtMost > 0 {
		bound = fmt.Sprintf("at most %s (%s %%) can be wrong", quantity.Grouped(s.WrongAtMost), percentUp(s.WrongAtMost, size))
	}
	return fmt.Sprintf("%s of %s %ss%s %s, so %s, at 95 %% confidence", quantity.Grouped(s.Sample), quantity.Grouped(size), unit, jobs, some, bound)
}

// percentUp formats a share as a percentage, rounded up to two significant digits so that a bound stays true.
func percentUp(part, whole uint64) string {
	scale := uint64(1)
	for part > 0 && part*100*scale < 10*whole {
		scale *= 10
	}
	digits := (part*100*scale + whole - 1) / max(1, whole)
	return strconv.FormatFloat(float64(digits)/float64(scale), 'f', -1, 64)
}
