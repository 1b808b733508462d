package fleet

import "github.com/sheafgrid/sheaf/task/charter"

// capture notes the largest part of a day that one account had while two others waited all day
// for more. Guests, who have what is left, are none of these.
func (w *World) capture() {
	type share struct {
		used  int64
		waits bool
	}
	accounts, all, waiting := map[*account]*share{}, int64(0), 0
	for i := range w.projects {
		p := &w.projects[i]
		used := p.used - p.before
		all, p.before = all+used, p.used
		if p.class == charter.Guest {
			continue
		}
		of := accounts[p.owner]
		if of == nil {
			of = &share{}
			accounts[p.owner] = of
		}
		of.used += used
		if !of.waits && p.asked >= 0 && p.asked <= w.now-day && !p.ranOut {
			of.waits = true
			waiting++
		}
	}
	for _, of := range accounts {
		others := waiting
		if of.waits {
			others--
		}
		if others >= 2 {
			w.captured, w.crowded = max(w.captured, ratio(of.used, all)), true
		}
	}
}

// reliance is the largest part of a project's results that machines of one owner brought, who
// has less than a tenth of the fleet: what others have they must compute somewhere.
func (w *World) reliance() (most float64, ok bool) {
	cores := map[string]int{}
	for i := range w.scenario.Hosts {
		h := &w.scenario.Hosts[i]
		cores[h.Owner] += h.Count * h.Cores
	}
	for i := range w.projects {
		p := &w.projects[i]
		for owner, tasks := range p.from {
			if 10*cores[owner] < len(w.cores) && p.tasks >= fewTasks {
				most, ok = max(most, ratio(tasks, p.tasks)), true
			}
		}
	}
	return most, ok
}

// helped notes whose machine computed a task of a project, where somebody has many.
func (p *project) helped(owner string) {
	if owner == "" {
		return
	}
	if p.from == nil {
		p.from = map[string]int64{}
	}
	p.from[owner]++
}
