package plan

// park sets aside the tasks that have begun, but exceed a limit that the owner has lowered since, and those that have
// lost the card. As in a pause, they keep their progress. Other tasks use their cores meanwhile.
func (p *planner) park() {
	for i, a := range p.undecided {
		why := p.rules.tooSmall(a, p.machine)
		if why.Code == "" || a.Stopping || a.computed() {
			continue
		}
		switch {
		case why.Code == CodeCard && !p.now.Before(a.CardUntil):
			p.act(Forget, i, why) // a report would use up one of its attempts, and keep it from coming back with the card
			continue
		case !p.now.Before(a.Deadline):
			p.act(GiveBack, i, why)
			continue
		case why.Code == CodeCard:
			why.Text += " It goes back to the cluster in " + span(a.CardUntil.Sub(p.now)) + "."
			p.wake(a.CardUntil)
		default:
			why.Text += " It will continue if you raise the limit before its deadline."
		}
		p.parked[i], p.why[i] = true, why
		p.wake(a.Deadline)

		end := a.Since.Add(a.holdLimit())
		if why.Code == CodeMemory { // the owner wants the memory back soon
			end = a.Since.Add(holdSaved)
		}
		switch {
		case a.Stage == StageRunning:
			p.act(Hold, i, why)
		case a.Stage == StageFetching, a.Stage == StageHeld && !p.now.Before(end):
			p.act(Stop, i, why)
		case a.Stage == StageHeld:
			p.wake(end)
		}
	}
}
