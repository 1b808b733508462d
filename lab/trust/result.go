package trust

import (
	"math"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Result is what became of a scenario. Rates and shares are of 1.
type Result struct {
	AcceptedWrongRate float64 `json:"accepted_wrong_rate"` // of released results, with errata applied
	ExecutionsPerTask float64 `json:"executions_per_task"` // all executions, the referee's and the publisher's too, per released result
	ReleasedShare     float64 `json:"released_share"`      // of all tasks
	RefereeShare      float64 `json:"referee_share"`       // of all executions
	HonestStruck      int     `json:"honest_struck"`       // hosts whose results were all right
	LiarsStruck       int     `json:"liars_struck"`        // hosts that returned a wrong one, but for those of an erring engine
	BoundMax          float64 `json:"bound_max"`           // the share of wrong results that the statement allows, if a sample has matched
	BoundViolations   uint64  `json:"bound_violations"`    // releases after which more than epsilon of all that was released was wrong
	FinalityLag       float64 `json:"finality_lag"`        // results per host between a task's first result and its release, mean
	EnginesStruck     int     `json:"engines_struck"`

	Statement      protocol.Statement `json:"statement"`       // what the publisher is told
	False          bool               `json:"false_statement"` // more results are wrong or missing than it allows
	Certified      bool               `json:"certified"`       // its state
	Samples        int                `json:"samples"`         // how many the publisher compared
	Errata         uint64             `json:"errata"`          // final results that were corrected
	PublisherShare float64            `json:"publisher_share"` // of all executions
	PublisherWork  float64            `json:"publisher_work"`  // its executions, as a share of the job's tasks

	Check      string  `json:"check"`
	Seed       uint64  `json:"seed"`
	Hosts      int     `json:"hosts"`
	Tasks      int     `json:"tasks"`
	Epsilon    float64 `json:"epsilon"`
	Identities int     `json:"identities"` // under which hosts were known
	Liars      int     `json:"liars"`      // identities that returned a wrong result
	Executions uint64  `json:"executions"` // of hosts
	Wrong      uint64  `json:"wrong"`      // released results
	Failed     uint64  `json:"failed"`     // tasks that ended without a result
	Abandoned  uint64  `json:"abandoned"`  // assignments that never came back
	GivenBack  uint64  `json:"given_back"` // assignments that were returned without a result
	Duration   float64 `json:"duration"`   // of the job, in mean results of a host
	Seconds    float64 `json:"seconds"`    // that the harness took; whoever runs it fills it in
}

// result reckons what became of the world.
func (w *World) result() *Result {
	t, s := &w.tally, w.scenario
	r := &Result{
		AcceptedWrongRate: ratio(float64(t.wrong), float64(t.released)), ExecutionsPerTask: ratio(float64(t.executions), float64(t.released)),
		ReleasedShare: ratio(float64(t.released), float64(s.Tasks)), BoundViolations: t.violations,
		FinalityLag: ratio(t.lag, float64(t.released)*float64(s.Hosts)),
		Check:       s.Check.String(), Seed: s.Seed, Hosts: s.Hosts, Tasks: s.Tasks, Epsilon: s.Epsilon,
		Identities: len(w.people) - 1, Executions: t.executions, Wrong: t.wrong, Failed: t.failed, Abandoned: t.abandoned, GivenBack: t.gaveBack,
		Duration: math.Round(float64(w.now)/float64(meanResult)*10) / 10,
	}
	for _, p := range w.people {
		if p.wrong > 0 {
			r.Liars++
		}
	}
	r.Statement = protocol.Statement{State: protocol.SampleUncertified, Tasks: uint64(s.Tasks), WrongAtMost: uint64(s.Tasks)}
	w.server.judge(r)
	if r.Statement.Checked() {
		r.Certified, r.False = r.Statement.Is(protocol.SampleCertified), t.wrong+t.failed > r.Statement.WrongAtMost
		r.BoundMax = ratio(float64(r.Statement.WrongAtMost), float64(s.Tasks))
	}
	return r
}

// strike counts a host that was struck, or was not.
func (r *Result) strike(w *World, id task.HostID, struck bool) {
	p := &w.people[id]
	switch {
	case !struck:
	case p.group != honest && w.groups[p.group].OtherEngine:
		r.EnginesStruck++
	case p.wrong == 0:
		r.HonestStruck++
	default:
		r.LiarsStruck++
	}
}

// ratio is a part of a whole; nothing of nothing is 0.
func ratio(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return part / whole
}
