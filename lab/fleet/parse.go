package fleet

import (
	"fmt"
	"math"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/lab/scenario"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type reader struct{ *scenario.Reader }

// Parse reads a scenario file. What it does not say is as in Default.
func Parse(b []byte) (*Scenario, error) {
	s := Default()
	err := scenario.Parse(b, "days: 7", func(r *scenario.Reader, n *yaml.Node) { reader{r}.scenario(n, &s) })
	return &s, err
}

func (r reader) scenario(n *yaml.Node, s *Scenario) {
	k := r.Fill("", n, s, "seed", "floors", "lent_minutes", "carbon", "hosts", "projects")
	r.Seed(k["seed"], &s.Seed)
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
	if len(r.Mistakes()) == 0 {
		r.names(k["projects"], s)
	}
}

// names refuses what two projects would be called.
func (r reader) names(n *yaml.Node, s *Scenario) {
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
func (r reader) policy(k map[string]*yaml.Node, p *charter.Policy) {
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
func (r reader) carbon(n *yaml.Node, s *Scenario) {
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
func (r reader) room(k map[string]*yaml.Node, s *Scenario) {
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

func (r reader) hosts(path string, n *yaml.Node) Hosts {
	h := defaultHosts()
	k := r.Fill(path, n, &h, "region", "owner", "online")
	path += "."
	r.region(path+"region", k["region"], &h.Region)
	r.name(path+"owner", k["owner"], &h.Owner)
	if v := k["online"]; r.Details(path+"online", v, "always", "{from: 18, hours: 6}") {
		h.Online.Hours = 12
		r.Fill(path+"online", v, &h.Online)
	}
	return h
}

func (r reader) projects(path string, n *yaml.Node) Projects {
	p := defaultProjects()
	k := r.Fill(path, n, &p, "name", "class", "tasks", "memory", "check")
	path += "."
	r.name(path+"name", k["name"], &p.Name)
	if v := k["class"]; v != nil {
		if v.Kind != yaml.ScalarNode || p.Class.UnmarshalText([]byte(strings.ToLower(quantity.Plain(v.Value)))) != nil {
			r.Wrong(path+"class", v, "open, newcomer, education, civic or guest")
		}
	}
	r.Whole(path+"tasks", k["tasks"], &p.Tasks, 1, task.MaxTasks)
	r.Whole(path+"memory", k["memory"], &p.Memory, 1, int(task.MaxMemory>>20))
	if p.Every > 0 && p.Every < 0.01 {
		r.Wrong(path+"every", k["every"], "0, for one job, or at least 0.01 hours")
	}
	if p.Slack > 0 && p.Slack < 1 {
		r.Wrong(path+"slack", k["slack"], "0, for none, or at least 1 hour")
	}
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
func (r reader) region(path string, n *yaml.Node, to *task.Region) {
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
func (r reader) name(path string, n *yaml.Node, to *string) {
	switch {
	case n == nil:
	case n.Kind != yaml.ScalarNode || len(n.Value) > 40:
		r.Wrong(path, n, "a word of at most 40 bytes")
	default:
		*to = n.Value
	}
}
