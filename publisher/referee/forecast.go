package referee

import (
	"cmp"
	"context"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Forecast says how long this machine will take for a planned job's sample, if the job runs a model on tensors.
func (r *Referee) Forecast(ctx context.Context, p *publisher.Plan) {
	if p == nil || r.Off || p.Requests == 0 || p.Spec.Forecast.Work == 0 {
		return
	}
	model := protocol.ModelOf(&p.Spec, 0)
	s := &sampler{job: r.newJob(task.JobID{}, &p.Spec, nil), units: units{name: unitOf(&p.Spec, 0), count: p.Spec.Count(0)}}
	s.strict = p.Strict
	if s.byRequest() {
		s.units.count = p.Requests
		model.Work /= min(p.Spec.Part, p.Requests)
	}
	size, _ := s.size(0)
	here := protocol.Hardware{MatrixSpeed: uint32(matrix.Speed(matrix.NewProcessor(matrix.Supported()[0]).Multiply, matrix.Int8, 192))}
	if card := r.card(ctx); card != nil {
		here.CardSpeed, here.CardMemory = uint32(card.Status().Speed), card.Status().Memory
	}
	where, atOnce := "CPU", min(size, uint64(s.parallel()))
	if model.OnCard(here) {
		where, atOnce = "GPU", 1
	}
	model.Work *= size / atOnce
	took := time.Duration(model.Takes(here)) * time.Millisecond
	unit, missed := cmp.Or(s.units.name, "task"), validation.Round(0).WrongAtMost(s.units.count, size)
	r.Say("The sample of %s will take about %s on this machine's %s, and can miss %s.",
		terminal.Plural(size, unit), quantity.DurationText(max(time.Second, took.Round(time.Second))), where, terminal.Plural(missed, "wrong "+unit))
}
