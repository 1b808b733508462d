package fleet

import (
	"fmt"

	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Scenario is a fleet, and who wants what of it.
type Scenario struct {
	Days     int `key:"days" range:"1 to 60"`
	Seed     uint64
	Leads    float64 `key:"leads" range:"0 to 1440"` // hours until another coordinator leads, which has picked nothing yet; 0: one leads always
	Policy   charter.Policy
	Regions  []Region // that something is known of
	Hosts    []Hosts
	Projects []Projects

	again bool // it is run once more without slack, and jobs must come at the same times
}

// Region is a country, or a part of one, of which something is known.
type Region struct {
	Name   task.Region
	Carbon [48]float64 // grams of CO2e for each kWh, by the half-hour of the day in UTC
}

// Hosts are machines of one kind.
type Hosts struct {
	Region task.Region // that their owners declare; "": none
	Count  int         `key:"count" range:"1 to 200000"`
	Cores  int         `key:"cores" range:"1 to 1024"`
	Speed  float64     `key:"speed" range:"0.01 to 100"`   // 1: a task takes as long as the project says
	Spread float64     `key:"spread" range:"0 to 0.9"`     // speeds differ by up to this part of it
	Memory int         `key:"memory" range:"1 to 1048576"` // MiB that one task may have
	Watts  float64     `key:"watts" range:"0 to 1000"`     // that a core takes while it computes
	Owner  string      // they belong to one person; "": each to its own
	Names  int         `key:"names" range:"1 to 200000"`    // accounts that the owner has
	Nets   int         `key:"networks" range:"1 to 200000"` // networks from which the owner's come; everybody else's is his own
	Online Online
}

// Online is when machines are there each day. Each of them keeps hours of its own,
// which differ by up to two from the others'.
type Online struct {
	From  float64 `key:"from" range:"0 to 24"`  // hour of the day, in UTC
	Hours float64 `key:"hours" range:"1 to 24"` // 24: always
}

// Projects are equal projects, each of an account of its own.
type Projects struct {
	Name    string
	Class   charter.Class
	Count   int     `key:"count" range:"1 to 20000"`
	Names   int     `key:"names" range:"1 to 20000"` // one owner has so many accounts for the work of one, each with a project
	Parts   int     `key:"parts" range:"1 to 20000"` // each account has so many projects for the work of one
	Jobs    int     `key:"jobs" range:"1 to 10000"`  // each of them makes so many jobs of one
	Load    float64 `key:"load" range:"0 to 1000"`   // part of the fleet's capacity that each of them asks for; 0: Tasks says how much
	Tasks   int     // of a job
	Minutes float64 `key:"minutes" range:"0.1 to 1440"` // that a task takes, on average
	Spread  float64 `key:"spread" range:"0 to 2"`       // standard deviation of the logarithm of that
	Wall    float64 `key:"wall" range:"0.1 to 10080"`   // minutes that a task may take, as declared
	Memory  int     // MiB that a task may have
	From    float64 `key:"from" range:"0 to 1440"`  // hours until the first job; with Every, until jobs may come
	Every   float64 `key:"every" range:"0 to 1440"` // hours between jobs on average; 0: there is one job
	Slack   float64 `key:"slack" range:"0 to 720"`  // hours that each job has, in which it may wait for cleaner power; 0: none
	Rhythm  float64 `key:"rhythm" range:"0 to 1"`   // by what part more jobs come at 15:00 UTC, and fewer at 3:00
	Check   Check
}

// Check is how results are checked.
type Check struct {
	Replicate int
	Bound     bool // by audits, so that at most one in a thousand is wrong
}

// The bounds of a scenario. A host takes about a kilobyte, and so does a task that is
// computed until its chunk is sealed.
const (
	maxKinds    = 100
	maxProjects = 20_000
	maxEvents   = virtual.Most
)

const (
	hour   task.Millis = 60 * 60 * 1000
	minute task.Millis = 60 * 1000
	day    task.Millis = charter.Day
)

// Default is the scenario that a file with nothing in it would describe.
func Default() Scenario {
	return Scenario{
		Days: 1, Seed: 1, Policy: charter.Default(),
		Hosts:    []Hosts{defaultHosts()},
		Projects: []Projects{defaultProjects()},
	}
}

func defaultHosts() Hosts {
	return Hosts{Count: 1000, Cores: 4, Speed: 1, Spread: 0.3, Memory: 2048, Watts: 8, Names: 1, Nets: 1, Online: Online{Hours: 24}}
}

func defaultProjects() Projects {
	return Projects{
		Name: "project", Count: 1, Names: 1, Parts: 1, Jobs: 1, Tasks: 1000, Minutes: 15, Spread: 0.3, Memory: 512, Check: Check{Replicate: 1},
	}
}

// capacity is what the fleet computes in a time, in that of a core of speed 1.
func (s *Scenario) capacity(in task.Millis) float64 {
	sum := 0.0
	for i := range s.Hosts {
		h := &s.Hosts[i]
		sum += float64(h.Count*h.Cores) * h.Speed * h.Online.Hours / 24
	}
	return sum * float64(in)
}

// weight is what a task keeps of the fleet, in thousandths of its core: more where it may
// have more memory than comes with one. The price card says how much that is.
func (s *Scenario) weight(p *Projects) int64 {
	return max(1000, int64(p.Memory)*1000/int64(s.Policy.Prices.Memory))
}

// wall is how long a task may take, as declared.
func (p *Projects) wall() task.Millis {
	if p.Wall > 0 {
		return task.Millis(p.Wall * float64(minute))
	}
	return task.Millis(4 * p.Minutes * float64(minute))
}

// number is how many projects there are in all.
func (p *Projects) number() int { return p.Count * p.Names * p.Parts }

// nameOf is what project k of them is called, from 0.
func (p *Projects) nameOf(k int) string {
	if p.number() == 1 {
		return p.Name
	}
	return fmt.Sprintf("%s-%d", p.Name, k+1)
}

// splits reports whether somebody makes many of one, to get more than his share.
func (p *Projects) splits() bool { return p.Names*p.Parts*p.Jobs > 1 }

// tasks is how many a job has.
func (s *Scenario) tasks(p *Projects) int {
	parts := float64(p.Names * p.Parts * p.Jobs)
	if p.Load == 0 {
		return max(1, int(float64(p.Tasks)/parts))
	}
	in := task.Millis(s.Days)*day - task.Millis(p.From*float64(hour))
	if p.Every > 0 {
		in = task.Millis(p.Every * float64(hour))
	}
	n := p.Load * s.capacity(in) / (p.Minutes * float64(minute))
	return int(min(max(1, n/parts), task.MaxTasks))
}
