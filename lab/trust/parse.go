package trust

import (
	"fmt"
	"math/big"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/lab/scenario"
	"github.com/sheafgrid/sheaf/task"
)

// reader reads a scenario file.
type reader struct{ *scenario.Reader }

// Parse reads a scenario file. What it does not say is as in Default.
func Parse(b []byte) (*Scenario, error) {
	s := Default()
	err := scenario.Parse(b, "hosts: 100", func(r *scenario.Reader, n *yaml.Node) { reader{r}.scenario(n, &s) })
	return &s, err
}

func (r reader) scenario(n *yaml.Node, s *Scenario) {
	k := r.Fill("", n, s, "epsilon", "seed", "referee", "check", "speed", "honest", "groups", "publisher", "sample", "publisher_cores", "extreme_rows")
	r.Number("epsilon", k["epsilon"], &s.Epsilon, float64(task.MinBound)/task.BoundScale, float64(task.MaxBound)/task.BoundScale)
	r.Seed(k["seed"], &s.Seed)
	if v := k["referee"]; v != nil {
		r.referee(v, s)
	}
	r.publisher(k, s)
	if v := k["check"]; v != nil {
		r.check(v, s)
	} else if k["epsilon"] != nil { // as in a job file that names a bound
		s.Check.Kind = Bound
	}
	if v := k["speed"]; r.Details("speed", v, "uniform", "{heavy_tail: 5}") {
		r.Number("speed.heavy_tail", r.Part("speed", v, "heavy_tail"), &s.HeavyTail, minTail, 100)
	}
	if v := k["honest"]; v != nil {
		r.honest(v, s)
	}
	share := 0.0
	for i, v := range r.List("groups", k["groups"], "a list of groups, each beginning with - name: ring") {
		g := r.group(fmt.Sprintf("groups[%d]", i), v)
		if g.Name == "" {
			g.Name = fmt.Sprintf("group %d", i+1)
		}
		s.Groups = append(s.Groups, g)
		share += g.Share
	}
	switch {
	case len(s.Groups) > maxGroups:
		r.Fail(k["groups"], "groups: at most %d are allowed", maxGroups)
	case share > 1+1e-9:
		r.Fail(k["groups"], "groups: their shares add up to %.3g of all hosts, more than 1", share)
	}
}

func (r reader) referee(n *yaml.Node, s *Scenario) {
	switch {
	case yamlfile.Is(n, "full"):
		s.Referee = 1
	case yamlfile.Is(n, "none"):
		s.Referee = 0
	case n.Kind == yaml.MappingNode:
		r.Number("referee.share", r.Part("referee", n, "share"), &s.Referee, 0, 1)
	default:
		r.Wrong("referee", n, "full, none or {share: 0.0005}")
	}
}

func (r reader) publisher(k map[string]*yaml.Node, s *Scenario) {
	p := &s.Publisher
	r.either("publisher", k["publisher"], &p.Absent, "absent", "waits")
	r.Whole("publisher_cores", k["publisher_cores"], &p.Cores, 1, 4096)
	r.Whole("extreme_rows", k["extreme_rows"], &p.ExtremeRows, 0, 2000)
	switch v := k["sample"]; {
	case v == nil:
	case yamlfile.Is(v, string(DefaultSample)), yamlfile.Is(v, string(BoundSample)), yamlfile.Is(v, string(NoSample)):
		p.Sample = SampleKind(v.Value)
	default:
		r.Wrong("sample", v, "default, bound or off")
	}
	if p.Absent && k["referee"] != nil && s.Referee > 0 {
		r.Fail(k["referee"], "referee: nobody referees a job whose publisher is absent; remove this key")
	}
	if p.Absent {
		s.Referee = 0
	}
}

func (r reader) check(n *yaml.Node, s *Scenario) {
	switch {
	case yamlfile.Is(n, string(DefaultCheck)), yamlfile.Is(n, string(Bound)), yamlfile.Is(n, string(Boinc)):
		s.Check = Check{Kind: CheckKind(n.Value)}
	case n.Kind == yaml.MappingNode:
		s.Check = Check{Kind: Replicated, Replicate: 2}
		r.Whole("check.replicate", r.Part("check", n, "replicate"), &s.Check.Replicate, 1, task.MaxReplicate)
	default:
		r.Wrong("check", n, "default, bound, boinc or {replicate: 2}")
	}
}

// honest takes how long honest hosts stay, with the word lifetime or without.
func (r reader) honest(n *yaml.Node, s *Scenario) {
	path := "honest"
	if n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Value == "lifetime" {
		if n = r.Keys(path, n, "lifetime")["lifetime"]; n == nil {
			return
		}
		path += ".lifetime"
	}
	if r.Details(path, n, "none", "{results: 8, share: 0.7}") {
		s.Honest = Leaving{Results: 8, Share: 1}
		r.Fill(path, n, &s.Honest)
	}
}

func (r reader) group(path string, n *yaml.Node) Group {
	g := defaultGroup()
	k := r.Fill(path, n, &g, "name", "answers", "targets", "wake", "lifetime", "networks", "drift", "engine", "aims_at")
	path += "."
	if v := k["name"]; v != nil {
		const want = "a word of at most 60 bytes, such as ring"
		if g.Name = r.Name(path+"name", v, want); len(g.Name) > 60 {
			r.Wrong(path+"name", v, want)
		}
	}
	if g.Joins >= g.Leaves {
		r.Fail(n, "%sleaves: the group leaves when %v of the job is done, but does not join until %v", path, g.Leaves, g.Joins)
	}
	r.either(path+"answers", k["answers"], &g.Common, "common", "own")
	r.either(path+"engine", k["engine"], &g.OtherEngine, "other", "same")
	r.behaviour(path, k, &g)
	return g
}

// either reads one of two words.
func (r reader) either(path string, n *yaml.Node, to *bool, yes, no string) {
	switch {
	case n == nil:
	case yamlfile.Is(n, yes), yamlfile.Is(n, no):
		*to = yamlfile.Is(n, yes)
	default:
		r.Wrong(path, n, yes+" or "+no)
	}
}

// behaviour reads what is a word, or a mapping that says more.
func (r reader) behaviour(path string, k map[string]*yaml.Node, g *Group) {
	if v := k["targets"]; r.Details(path+"targets", v, "all", "{every: 10}") {
		r.Whole(path+"targets.every", r.Part(path+"targets", v, "every"), &g.Every, 1, maxTasks)
	}
	switch v := k["aims_at"]; {
	case v == nil, yamlfile.Is(v, "none"):
	case yamlfile.Is(v, string(AimAtFloor)), yamlfile.Is(v, string(AimAtFull)):
		g.Aim = Aim(v.Value)
	default:
		r.Wrong(path+"aims_at", v, "none, floor or full")
	}
	if v := k["networks"]; v != nil && !yamlfile.Is(v, "many") {
		if n := r.Integer(path+"networks", v, big.NewInt(1), big.NewInt(maxHosts), "many, or a number of networks"); n != nil {
			g.Networks = int(n.Int64())
		}
	}
	switch v := k["wake"]; {
	case v == nil:
	case v.Kind == yaml.MappingNode:
		between := r.Part(path+"wake", v, "between")
		ends := r.List(path+"wake.between", between, "two numbers, such as [0, 100]")
		if between != nil && len(ends) != 2 {
			r.Wrong(path+"wake.between", between, "two numbers, such as [0, 100]")
			return
		}
		for i, end := range ends {
			r.Whole(path+"wake.between", end, &g.Wake[i], g.Wake[0], 1<<30)
		}
	default:
		r.Whole(path+"wake", v, &g.Wake[0], 0, 1<<30)
		g.Wake[1] = g.Wake[0]
	}
	r.lifetime(path+"lifetime", k["lifetime"], &g.Lifetime)
	if v := k["drift"]; r.Details(path+"drift", v, "none", "{high: 0.05, low: 0, every: 50}") {
		g.Drift = Drift{High: g.Cheat, Every: 50}
		r.Fill(path+"drift", v, &g.Drift)
	}
}

func (r reader) lifetime(path string, n *yaml.Node, l *Lifetime) {
	if n == nil || yamlfile.Is(n, "none") {
		return
	}
	if n.Kind != yaml.MappingNode {
		r.Wrong(path, n, "none, {results: 5} or {mean: 12}")
		return
	}
	k := r.Fill(path, n, l)
	if len(k) != 1 {
		r.Fail(n, "%s: want either results or mean", path)
	}
}
