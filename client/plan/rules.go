package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Rules are what a machine's owner allows. The zero value allows nothing.
type Rules struct {
	Paused      bool        // nothing runs and nothing is asked for; finished results are still delivered
	PausedUntil time.Time   // when the pause ends by itself; zero: it does not
	Finishing   bool        // tasks that were accepted are finished, no further ones are asked for
	Cores       int         // that tasks may use at once
	Memory      uint64      // bytes that one task may use
	Share       int         // percent of the time that a task runs; 0: all of it
	Disk        uint64      // bytes that the data folder may use; 0: DefaultDisk
	Region      task.Region // where the machine is, as coordinators are told; "": not said
	Cache       string      // URL of a cache nearby, which downloads try first; "": none
	KeepAwake   bool        // prevent idle sleep while computing on mains power
	When        Conditions
	Projects    // of the first cluster

	Clusters []Cluster // the others that it computes for
	First    int       // weight of the first one against these; 0: 1
	Left     bool      // the machine left the first cluster; in the rules for one cluster: that one

	Partners Partners
	Lent     bool // these are the rules for a partner (OfPartner)
}

// Projects are those of one cluster that may compute here. The zero value allows none.
type Projects struct {
	AllowAll bool           // every project, future ones included
	Allow    []string       // by name
	Native   []string       // those of them whose native programs may run, too; each is named
	Weights  map[string]int // parts of the machine's work, by project; 1 where nothing is said

	// Except lists a partner's projects that AllowAll does not cover. Coordinators know no exceptions, so they are asked
	// only for the projects in Allow.
	Except []string
}

// Cluster is one that a machine computes for beside its first one.
type Cluster struct {
	ID       task.ClusterID
	URL      string // of a coordinator
	Weight   int    // against the other clusters
	Projects        // clusters may have projects of the same name
}

// Limits on what people write.
const (
	MaxWeight   = 100
	maxCores    = 4096
	maxAllowed  = 1024 // what coordinators accept
	maxClusters = 16
)

// DefaultDisk is how many bytes the data folder may use where the owner says nothing.
const DefaultDisk = 10 << 30

// Room is how many bytes the data folder may use.
func (r *Rules) Room() uint64 { return cmp.Or(r.Disk, DefaultDisk) }

// Weight is that of a project.
func (p *Projects) Weight(project string) int { return max(p.Weights[project], 1) }

// Part is a project's part of the machine's work while all have some, in percent. 0: the cluster decides.
func (p *Projects) Part(project string) int {
	if !p.uneven() || !p.Allows(project) || p.account(project) == "" {
		return 0
	}
	sum := 0
	for _, name := range p.accounts() {
		sum += p.Weight(name)
	}
	return max((100*p.Weight(project)+sum/2)/sum, 1)
}

// DropWeights forgets the weights of projects that are not allowed.
func (r *Rules) DropWeights() {
	r.dropWeights()
	for i := range r.Clusters {
		r.Clusters[i].dropWeights()
	}
}

func (p *Projects) dropWeights() {
	p.Weights = maps.Clone(p.Weights) // others may hold the old one
	maps.DeleteFunc(p.Weights, func(name string, _ int) bool { return !p.Allows(name) })
	if len(p.Weights) == 0 {
		p.Weights = nil
	}
}

// CheckWeight refuses what cannot be a project's weight.
func (p *Projects) CheckWeight(project string, weight int) error {
	if !p.Allows(project) {
		return fmt.Errorf("weights: the project %.80q is not allowed", project)
	}
	if weight < 1 || weight > MaxWeight {
		return fmt.Errorf("weights: %s: invalid weight %d; expected a whole number from 1 to %d", project, weight, MaxWeight)
	}
	return task.CheckHandle(project)
}

// Allows reports whether a project may compute here.
func (p *Projects) Allows(project string) bool {
	return project != "" && (p.AllowAll || slices.Contains(p.Allow, project)) && !slices.Contains(p.Except, project)
}

// AllowsNative reports whether a project's native programs may run. AllowAll is not enough.
func (p *Projects) AllowsNative(project string) bool {
	return p.Allows(project) && slices.Contains(p.Native, project)
}

// Exceeds reports whether p permits anything that other does not.
func (p *Projects) Exceeds(other *Projects) bool {
	return p.AllowAll && !other.AllowAll ||
		slices.ContainsFunc(p.Allow, func(name string) bool { return !other.Allows(name) }) ||
		slices.ContainsFunc(p.Native, func(name string) bool { return !other.AllowsNative(name) })
}

func (p *Projects) validate() error {
	if most := max(len(p.Allow), len(p.Native), len(p.Weights)); most > maxAllowed {
		return fmt.Errorf("%d projects are listed, but the limit is %d; allow all projects instead", most, maxAllowed)
	}
	for _, name := range p.Allow {
		if err := task.CheckHandle(name); err != nil {
			return fmt.Errorf("allowed projects: %w", err)
		}
	}
	for _, name := range p.Native {
		if !p.Allows(name) {
			return fmt.Errorf("native programs: the project %.80q is not allowed", name)
		}
		if err := task.CheckHandle(name); err != nil {
			return fmt.Errorf("native programs: %w", err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.Weights)) {
		if err := p.CheckWeight(name, p.Weights[name]); err != nil {
			return err
		}
	}
	return nil
}

// Validate refuses rules that cannot be meant, with a sentence for their owner.
func (r *Rules) Validate() error {
	if r.Cores < 0 || r.Cores > maxCores {
		return fmt.Errorf("cores: %d is out of range; expected 0 to %d", r.Cores, maxCores)
	}
	if r.Share < 0 || r.Share > 100 {
		return fmt.Errorf("CPU share of %d %% is out of range; expected 1 to 100", r.Share)
	}
	return cmp.Or(r.Projects.validate(), r.validateClusters(), r.Partners.validate(), r.Region.Check(), r.When.Validate())
}

func (r *Rules) validateClusters() error {
	if r.First < 0 || r.First > MaxWeight || len(r.Clusters) > maxClusters {
		return fmt.Errorf("got a weight of %d and %d additional clusters; weights must be from 1 to %d, and at most %d additional clusters are allowed",
			r.First, len(r.Clusters), MaxWeight, maxClusters)
	}
	for i := range r.Clusters {
		c := &r.Clusters[i]
		switch {
		case c.ID.IsZero() || c.Name() == "" || strings.ContainsFunc(c.URL, func(r rune) bool { return r <= ' ' || r > '~' }):
			return errors.New("each cluster needs an id and a URL such as https://coordinator.example:7710; sheaf client join URL fills in both")
		case c.Weight < 1 || c.Weight > MaxWeight:
			return fmt.Errorf("cluster %s: invalid weight %d; expected 1 to %d", c.Name(), c.Weight, MaxWeight)
		case slices.ContainsFunc(r.Clusters[:i], func(o Cluster) bool { return o.ID == c.ID || o.Name() == c.Name() }):
			return fmt.Errorf("cluster %s is listed twice", c.Name())
		}
		if err := c.Projects.validate(); err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name(), err)
		}
	}
	return nil
}

// Name is what the owner calls a cluster: its address, as in PROJECT@ADDRESS.
func (c *Cluster) Name() string { return AddressOf(c.URL) }

// AddressOf returns a URL without its scheme, which is how owners name clusters.
func AddressOf(url string) string {
	_, address, _ := strings.Cut(url, "://")
	return strings.TrimRight(address, "/")
}

func (r *Rules) cluster(id task.ClusterID) *Cluster {
	if i := slices.IndexFunc(r.Clusters, func(c Cluster) bool { return c.ID == id }); i >= 0 {
		return &r.Clusters[i]
	}
	return nil
}

// Has reports whether the machine computes for a cluster. The zero id is the first one.
func (r *Rules) Has(id task.ClusterID) bool { return id.IsZero() && !r.Left || r.cluster(id) != nil }

// LeftAll reports whether the machine has left every cluster.
func (r *Rules) LeftAll() bool { return r.Left && len(r.Clusters) == 0 }

// WeightOf is the weight of a cluster against the others.
func (r *Rules) WeightOf(id task.ClusterID) int {
	if c := r.cluster(id); c != nil {
		return c.Weight
	}
	return max(r.First, 1)
}

// Of are the rules for one cluster: its projects, and an equal part of the disk. One that was left takes nothing new.
func (r Rules) Of(id task.ClusterID) Rules {
	of, clusters := r, len(r.Clusters)
	of.Clusters, of.First, of.Left = nil, 0, false
	if !r.Left {
		clusters++
	}
	if r.Partners.On {
		of.Disk = r.Room() - r.Room()/partnerDiskPart
	}
	if clusters > 1 {
		of.Disk = of.Room() / uint64(clusters)
	}
	if c := r.cluster(id); c != nil {
		of.Projects = c.Projects
	} else if !r.Has(id) {
		of.Projects, of.Left, of.Paused, of.Finishing = Projects{}, true, false, true
	}
	return of
}

// Machine is what is known of the machine now. The zero value knows nothing, and then nothing runs.
type Machine struct {
	Cores    int           // processors that this process may use; 0: not known
	Memory   uint64        // bytes that all tasks together may use; 0: not known
	Divided  bool          // Memory is already this cluster's part
	Platform task.Platform // of its native programs; empty: it runs none

	// Trouble says, in a sentence, why tasks would fail here now, such as a full disk. Nothing is started or asked for
	// until TroubleUntil. Empty: none is known.
	Trouble      string
	TroubleUntil time.Time

	Asleep bool   // it is about to sleep: every task stops until it wakes
	Moved  uint64 // bytes that went over the network today
	Senses Senses // what else it does; the zero value senses nothing
	Shared Shared // what other clusters have of its cores; the zero value: nothing
}

// UsualOffer returns the memory that one task may use unless the owner chooses otherwise. That is a third of the whole
// machine's, of which Memory is three quarters, but at least UsualMemory, and no more than WebAssembly can address.
func (m *Machine) UsualOffer() uint64 {
	const step = 256 << 20
	return min(max(m.Memory/9*4/step*step, UsualMemory), task.MaxMemory)
}

// Offers is how many bytes of memory one task may use: what the owner allows, and no more than there is.
func (m *Machine) Offers(r *Rules) uint64 {
	if m.Memory == 0 {
		return r.Memory
	}
	return min(r.Memory, m.Memory)
}

// cores is how many tasks may run at once, or why none may start, and when that changes by itself; zero: it does not.
func (r *Rules) cores(m *Machine, now time.Time) (most int, why Reason, until time.Time) {
	n := min(r.Cores, m.Cores)
	switch {
	case r.Paused && r.PausedUntil.IsZero():
		return 0, because(CodePaused, "Paused. Nothing runs until you resume the client."), until
	case r.Paused && now.Before(r.PausedUntil):
		return 0, because(CodePaused, "Paused; resuming automatically in %s.", span(r.PausedUntil.Sub(now))), r.PausedUntil
	case m.Asleep:
		return 0, because(CodeAsleep, "The machine is going to sleep. Tasks resume when it wakes up."), until
	case r.Cores <= 0:
		return 0, because(CodeNoCores, "No cores are offered. Raise the number of cores to compute."), until
	case m.Cores <= 0:
		return 0, because(CodeUnknown, "No tasks can start, because this machine's CPU count is unknown."), until
	case r.Memory == 0:
		return 0, because(CodeNoMemory, "No memory is offered to tasks. To start computing, raise the memory limit."), until
	case !r.AllowAll && len(r.Allow) == 0:
		return 0, because(CodeNoProject, "No projects are allowed yet. Allow one project, or all of them."), until
	}
	n, why, until = r.When.limit(n, &m.Senses, now)
	if why.Code == "" && m.Trouble != "" && now.Before(m.TroubleUntil) {
		why = because(CodeTrouble, "%s Retrying in %s.", m.Trouble, span(m.TroubleUntil.Sub(now)))
		until = sooner(until, m.TroubleUntil)
	}
	return n, why, until
}

// refuses says why a task must be given back, or nothing. Its publisher reads it, too.
func (r *Rules) refuses(a *Attempt, m *Machine) Reason {
	switch {
	case r.Left:
		return because(CodeNotAllowed, "This machine left the cluster.")
	case a.Project == "":
		return because(CodeNotAllowed, "Its project has no name, so it is not allowed.")
	case !r.Allows(a.Project):
		return because(CodeNotAllowed, "The project %s is not allowed on this machine.", a.Project)
	case r.Lent && a.Platform.Native():
		return because(CodeNotAllowed, "The task's program is native, and a lent machine runs only WebAssembly.")
	case r.Lent && r.Finishing && !a.begun():
		return because(CodeFinishing, "This machine is no longer lent to the cluster.")
	case a.Platform.Native() && !r.AllowsNative(a.Project):
		return because(CodeNotAllowed, "The task's program is native, and native programs from %s are not allowed on this machine.", a.Project)
	case a.Platform.Native() && a.Platform != m.Platform:
		return because(CodeNotAllowed, "The task's program is built for %s on %s, which this machine cannot run.", a.Platform.OS, a.Platform.Arch)
	case (a.begun() || !a.CardUntil.IsZero()) && !r.Finishing: // see park
		return Reason{}
	}
	return r.tooSmall(a, m)
}

// tooSmall says which of the owner's limits a task exceeds, or nothing.
func (r *Rules) tooSmall(a *Attempt, m *Machine) Reason {
	switch {
	case a.TooLarge:
		return because(CodeDisk, "The task needs more disk space than this machine offers (%s).", quantity.BytesText(r.Room()))
	case !a.CardUntil.IsZero() && (a.Memory > m.Offers(r) || a.Slow):
		return because(CodeCard, "The task cannot use the GPU now, and would need too much memory or time without it.")
	case a.Cores > max(min(r.Cores, m.Cores), 1) && r.Cores > 0:
		return because(CodeCores, "The task needs %d cores, but this machine offers %d.", a.Cores, min(r.Cores, m.Cores))
	case a.Memory > m.Offers(r) && r.Memory > 0:
		return because(CodeMemory, "The task may need %s of memory, but this machine offers %s per task.", quantity.BytesText(a.Memory), quantity.BytesText(m.Offers(r)))
	}
	return Reason{}
}

// What holds where the owner says nothing.
const (
	UsualGrace  = 3 * time.Minute // that a machine counts as in use after the last key: who reads a page has not left
	UsualMemory = 1 << 30         // bytes for one task
)
