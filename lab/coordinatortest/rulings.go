package coordinatortest

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Refute rules, as the job's referee, that a task of level 0 should have printed something else.
func (p *Publisher) Refute(job task.JobID, index uint64, stdout string) {
	p.c.TB.Helper()
	list, _ := outputList(0, map[string]string{task.OutputStdout: stdout})
	p.rule(job, protocol.Ruling{Index: index, Outcome: protocol.Outcome{Output: list.Digest()}})
}

// ConfirmCorrections attends a job, and confirms each result of its current examination that waits for a referee.
func (p *Publisher) ConfirmCorrections(job task.JobID) {
	p.c.TB.Helper()
	p.Do(protocol.PurposeAttend, protocol.Attend{Scope: protocol.Scope{Job: job}, Stay: protocol.MaxStay})
	var exam task.JobID
	var rulings []protocol.Ruling
	p.c.Leader().State(func(s *state.State) {
		n, _ := s.JobByID(job)
		j, _ := s.Job(n)
		if j.Exam == 0 {
			return
		}
		stage := s.CurrentStage(j.Exam)
		exam = s.Archive.Job(j.Exam).ID
		for i, ok := s.Work.Waiting(stage, 0, validation.Settles); ok; i, ok = s.Work.Waiting(stage, i+1, validation.Settles) {
			s.Attempts(stage, i, func(_ task.AttemptID, a *state.Attempt) {
				if a.State == state.AttemptReported {
					rulings = append(rulings, protocol.Ruling{Index: i, Outcome: protocol.Outcome{Exit: a.Exit, Output: a.Output}, Work: a.Work})
				}
			})
		}
	})
	if len(rulings) > 0 {
		p.rule(exam, rulings...)
	}
}

func (p *Publisher) rule(job task.JobID, rulings ...protocol.Ruling) {
	p.c.TB.Helper()
	p.Do(protocol.PurposeRule, protocol.Rule{Job: job, Arch: facts().Arch, Rulings: rulings})
}
