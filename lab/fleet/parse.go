package fleet

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// ErrScenario is wrapped by every error about what a scenario says.
var ErrScenario = errors.New("scenario cannot be used")

// MaxScenario is the most bytes that a scenario may have.
const MaxScenario = 1 << 20

type reader struct{ yamlfile.Reader }

// Parse reads a scenario file. What it does not say is as in Default.
func Parse(b []byte) (*Scenario, error) {
	r, s := &reader{yamlfile.Reader{What: "scenario", Most: MaxScenario, Empty: "the file is empty; specify at least one setting, such as days: 7"}}, Default()
	if n := r.Document(b); n != nil {
		r.scenario(n, &s)
	}
	if err := r.Err(ErrScenario); err != nil {
		return nil, err
	}
	return &s, nil
}

func (r *reader) scenario(n *yaml.Node, s *Scenario) {
	k := r.Keys("", n, "days", "seed", "leads", "floors", "lent_minutes", "carbon", "hosts", "projects")
	r.Whole("days", k["days"], &s.Days, 1, maxDays)
	seed := int(s.Seed)
	r.Whole("seed", k["seed"], &seed, 0, 1<<53)
	s.Seed = uint64(seed)
	r.Number("leads", k["leads"], &s.Leads, 0, 24*maxDays)
	r.policy(k, &s.Policy)
	if v := k["carbon"]; v != nil {
		r.carbon(v, s)
	}
	if v := k["hosts"]; v != nil {
		s.Hosts = nil
		for i, one := range r.List("hosts", v, "a list of hosts, each beginning with - region: DE") {
			s.Hosts = append(s.Hosts, r.hosts(fmt.Sprintf("hosts[%d]", i), one))
		}
	}
	if v := k["projects"]; v != nil {
		s.Projects = nil
		for i, one := range r.List("projects", v, "a list of projects, each beginning with - name: weather") {
			s.Projects = append(s.Projects, r.projects(fmt.Sprintf("projects[%d]", i), one))
		}
	}
	r.room(k, s)
	if r.Err(ErrScenario) == nil {
		r.names(k["projects"], s)
	}
}

// names refuses what two projects would be called.
func (r *reader) names(n *yaml.Node, s *Scenario) {
	known := map[string]bool{}
	for i := range s.Projects {
		p := &s.Projects[i]
		for k := range p.number() {
			name := p.nameOf(k)
			if err := task.CheckHandle(name); err != nil {
				r.Fail(n, "projects[%d].name: %v", i, err)
				return
			}
			if known[name] {
				r.Fail(n, "projects[%d].name: there are two projects named %s; rename one of them", i, name)
				return
			}
			known[name] = true
		}
	}
}

// policy reads what of the cluster's rules is to be tried.
func (r *reader) policy(k map[string]*yaml.Node, p *charter.Policy) {
	if v := k["floors"]; v != nil {
		f := r.Keys("floors", v, "newcomer", "education", "civic", "guest")
		for _, c := range []struct {
			name string
			to   *uint16
		}{{"newcomer", &p.Floors.Newcomer}, {"education", &p.Floors.Education}, {"civic", &p.Floors.Civic}, {"guest", &p.Floors.Guest}} {
			part := float64(*c.to) / 1000
			r.Number("floors."+c.name, f[c.name], &part, 0, 1)
			*c.to = uint16(math.Round(part * 1000))
		}
	}
	reclaim := int(p.Lent)
	r.Whole("lent_minutes", k["lent_minutes"], &reclaim, 1, 24*60)
	p.Lent = uint16(reclaim)
	if err := p.Check(); err != nil {
		r.Fail(k["floors"], "%v", err)
	}
}

// carbon reads how clean power is in each region: one number, or one for each hour or half-hour.
func (r *reader) carbon(n *yaml.Node, s *Scenario) {
	if n.Kind != yaml.MappingNode {
		r.Wrong("carbon", n, "regions with grams of CO2e per kWh, such as {DE: 250}")
		return
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		region, v := Region{}, n.Content[i+1]
		r.region("carbon", n.Content[i], &region.Name)
		path := "carbon." + string(region.Name)
		hours := []*yaml.Node{v}
		if v.Kind == yaml.SequenceNode {
			if hours = v.Content; len(hours) != 24 && len(hours) != 48 {
				r.Wrong(path, v, "one number, or 24 or 48 of them, for the hours or half-hours of a day in UTC")
				continue
			}
		}
		for i := range region.Carbon {
			r.Number(path, hours[i*len(hours)/len(region.Carbon)], &region.Carbon[i], 0, carbon.MaxGrams)
		}
		s.Regions = append(s.Regions, region)
	}
}

// room refuses what is more than the harness can hold.
func (r *reader) room(k map[string]*yaml.Node, s *Scenario) {
	events, names := 2, 0
	for i := range s.Hosts {
		events += s.Hosts[i].Count * (s.Hosts[i].Cores + 2)
	}
	for i := range s.Projects {
		names += s.Projects[i].number()
	}
	switch {
	case len(s.Hosts) == 0 || len(s.Hosts) > maxKinds:
		r.Fail(k["hosts"], "hosts: want 1 to %d entries", maxKinds)
	case len(s.Projects) == 0 || len(s.Projects) > maxKinds:
		r.Fail(k["projects"], "projects: want 1 to %d entries", maxKinds)
	case names > maxProjects:
		r.Fail(k["projects"], "projects: %d in total, counting all their names; at most %d are allowed", names, maxProjects)
	case events+names > maxEvents:
		r.Fail(k["hosts"], "hosts: too many cores; the limit is about %d in total", maxEvents*3/4)
	}
}

func (r *reader) hosts(path string, n *yaml.Node) Hosts {
	h := defaultHosts()
	k := r.Keys(path, n, "region", "count", "cores", "speed", "spread", "memory", "watts", "owner", "names", "networks", "online")
	path += "."
	r.region(path+"region", k["region"], &h.Region)
	r.name(path+"owner", k["owner"], &h.Owner)
	r.Whole(path+"count", k["count"], &h.Count, 1, 200_000)
	r.Whole(path+"cores", k["cores"], &h.Cores, 1, 1024)
	r.Number(path+"speed", k["speed"], &h.Speed, 0.01, 100)
	r.Number(path+"spread", k["spread"], &h.Spread, 0, 0.9)
	r.Whole(path+"memory", k["memory"], &h.Memory, 1, 1<<20)
	r.Number(path+"watts", k["watts"], &h.Watts, 0, 1000)
	r.Whole(path+"names", k["names"], &h.Names, 1, 200_000)
	r.Whole(path+"networks", k["networks"], &h.Nets, 1, 200_000)
	if v := k["online"]; v != nil && !yamlfile.Is(v, "always") {
		if v.Kind != yaml.MappingNode {
			r.Wrong(path+"online", v, "always or {from: 18, hours: 6}")
			return h
		}
		o := r.Keys(path+"online", v, "from", "hours")
		h.Online.Hours = 12
		r.Number(path+"online.from", o["from"], &h.Online.From, 0, 24)
		r.Number(path+"online.hours", o["hours"], &h.Online.Hours, 1, 24)
	}
	return h
}

func (r *reader) projects(path string, n *yaml.Node) Projects {
	p := defaultProjects()
	k := r.Keys(path, n, "name", "class", "count", "names", "parts", "jobs", "load", "tasks", "minutes", "spread", "wall", "memory", "from", "every", "slack", "rhythm", "check")
	path += "."
	r.name(path+"name", k["name"], &p.Name)
	if v := k["class"]; v != nil {
		if v.Kind != yaml.ScalarNode || p.Class.UnmarshalText([]byte(strings.ToLower(quantity.Plain(v.Value)))) != nil {
			r.Wrong(path+"class", v, "open, newcomer, education, civic or guest")
		}
	}
	r.Whole(path+"count", k["count"], &p.Count, 1, maxProjects)
	r.Whole(path+"names", k["names"], &p.Names, 1, maxProjects)
	r.Whole(path+"parts", k["parts"], &p.Parts, 1, maxProjects)
	r.Whole(path+"jobs", k["jobs"], &p.Jobs, 1, 10_000)
	r.Number(path+"load", k["load"], &p.Load, 0, 1000)
	r.Whole(path+"tasks", k["tasks"], &p.Tasks, 1, task.MaxTasks)
	r.Number(path+"minutes", k["minutes"], &p.Minutes, 0.1, 60*24)
	r.Number(path+"spread", k["spread"], &p.Spread, 0, 2)
	r.Number(path+"wall", k["wall"], &p.Wall, 0.1, 60*24*7)
	r.Whole(path+"memory", k["memory"], &p.Memory, 1, int(task.MaxMemory>>20))
	r.Number(path+"from", k["from"], &p.From, 0, 24*maxDays)
	r.Number(path+"every", k["every"], &p.Every, 0, 24*maxDays)
	if p.Every > 0 && p.Every < 0.01 {
		r.Wrong(path+"every", k["every"], "0, for one job, or at least 0.01 hours")
	}
	r.Number(path+"slack", k["slack"], &p.Slack, 0, 24*30)
	if p.Slack > 0 && p.Slack < 1 {
		r.Wrong(path+"slack", k["slack"], "0, for none, or at least 1 hour")
	}
	r.Number(path+"rhythm", k["rhythm"], &p.Rhythm, 0, 1)
	switch v := k["check"]; {
	case v == nil:
	case yamlfile.Is(v, "bound"):
		p.Check = Check{Replicate: 1, Bound: true}
	case v.Kind == yaml.MappingNode:
		r.Whole(path+"check.replicate", r.Part(path+"check", v, "replicate"), &p.Check.Replicate, 1, task.MaxReplicate)
	default:
		r.Wrong(path+"check", v, "bound or {replicate: 2}")
	}
	if p.Class == charter.Open && p.Names > 1 && k["class"] == nil {
		p.Class = charter.Guest // nobody vouches for names that were made up
	}
	return p
}

// region reads a country, or a part of one.
func (r *reader) region(path string, n *yaml.Node, to *task.Region) {
	if n == nil {
		return
	}
	region := task.Region(strings.ToUpper(quantity.Plain(n.Value)))
	if region.Check() != nil || n.Kind != yaml.ScalarNode {
		r.Wrong(path, n, "a country, such as DE, or a part of one, such as US-CAL-CISO")
		return
	}
	*to = region
}

// name reads a short word.
func (r *reader) name(path string, n *yaml.Node, to *string) {
	switch {
	case n == nil:
	case n.Kind != yaml.ScalarNode || len(n.Value) > 40:
		r.Wrong(path, n, "a word of at most 40 bytes")
	default:
		*to = n.Value
	}
}
