// Package rules keeps the owner's rules (plan.Rules) in a file that a person can read and change.
package rules

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

const (
	FileName     = "rules.yaml" // the file's name in the client's data folder
	maxFile      = 1 << 20      // bounds the file, in bytes
	everyProject = "all"        // stands for all of them, those to come included
)

// ErrRules is wrapped by every error about what the file says.
var ErrRules = errors.New("invalid rules")

// Load reads the file for a machine. Its error wraps fs.ErrNotExist, or ErrRules where the file has a mistake.
func Load(path string, m *plan.Machine) (plan.Rules, error) {
	b, err := fsutil.ReadRegular(path, maxFile)
	if errors.Is(err, fsutil.ErrTooLarge) || errors.Is(err, fsutil.ErrNotRegular) {
		err = fmt.Errorf("%w: %w", ErrRules, err)
	}
	if err != nil {
		return plan.Rules{}, err
	}
	r, err := Parse(b, m)
	if err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return r, err
}

// Aside is where the old text goes when a file cannot be changed in place.
func Aside(path string) string { return path + ".old" }

// Save changes what the file says to these rules, and nothing else in it. Where that cannot be, it writes a new file.
func Save(path string, r plan.Rules, m *plan.Machine) error {
	old, err := os.ReadFile(path)
	if err != nil && !Missing(err) {
		return err
	}
	b, revised := revise(old, &r, m)
	if !revised {
		b = Encode(r)
	}
	if _, err := Parse(b, m); err != nil {
		return fmt.Errorf("the new rules could not be read back: %w", err)
	}
	if revised && bytes.Equal(b, old) {
		return nil
	}
	if !revised && len(bytes.TrimSpace(old)) > 0 {
		if err := fsutil.WriteFileAtomic(Aside(path), old, 0o600); err != nil {
			return err
		}
		b = append([]byte("# The previous version of this file was saved as "+filepath.Base(Aside(path))+".\n"), b...)
	}
	return fsutil.Save(path, b, 0o600)
}

// Parse reads a file for a machine. What it leaves out, apart from memory, is as for a new client, and no project is allowed.
func Parse(b []byte, m *plan.Machine) (plan.Rules, error) {
	r := settings.Usual(m)
	r.Memory = plan.UsualMemory // as in earlier releases, so that an update does not raise it
	in := yamlfile.Reader{What: "machine's rules", Most: maxFile}
	if n := in.Document(b); n != nil {
		k := keys(&in, n)
		for _, s := range settings.Of(&r) {
			set(&in, &r, s, k[s.Name])
		}
		if older(k["others_percent"]) && r.When.Load == 0 {
			r.When.Load = plan.AllLoad
		}
		projects(&in, "", k, &r.Projects)
		r.Paused, r.PausedUntil = paused(&in, k["paused"])
		in.Flag("finishing", k["finishing"], &r.Finishing)
		clusters(&in, k, &r)
		partners(&in, k, &r.Partners)
	}
	err := in.Err(ErrRules)
	if err == nil && r.Validate() != nil {
		err = fmt.Errorf("%w: %w", ErrRules, r.Validate())
	}
	return r, err
}

// olderRemark stands behind others_percent in files of programs for which tasks made way whatever it said. They wrote
// any there for the standard preset, which means AllLoad now.
const olderRemark = "# of the processors that other programs may take; above, no task runs"

func older(n *yaml.Node) bool { return n != nil && n.LineComment == olderRemark }

func keys(in *yamlfile.Reader, n *yaml.Node) map[string]*yaml.Node {
	return in.Keys("", n, slices.Concat([]string{"projects", "native", "weights", "paused", "finishing", "weight", "clusters", "partners", "partner_choices"}, settings.Names())...)
}

func set(in *yamlfile.Reader, r *plan.Rules, s settings.Setting, n *yaml.Node) {
	switch {
	case n == nil:
		return
	case n.Kind == yaml.SequenceNode && s.List:
		var words []string
		for _, c := range n.Content {
			words = append(words, c.Value)
		}
		s.Value = strings.Join(words, ",")
	case n.Kind == yaml.ScalarNode:
		s.Value = n.Value
	default:
		in.Wrong(s.Name, n, s.About)
		return
	}
	if err := settings.Set(r, s.Name, s.Value); err != nil {
		in.Fail(n, "%v", err)
	}
}

// projects reads which projects of a cluster may compute. path names the cluster's part of the file.
func projects(in *yamlfile.Reader, path string, k map[string]*yaml.Node, p *plan.Projects) {
	p.Allow, p.AllowAll = names(in, path+"projects", k["projects"], true)
	p.Native, _ = names(in, path+"native", k["native"], false)
	weights(in, p, k["weights"])
}

func names(in *yamlfile.Reader, path string, n *yaml.Node, mayAll bool) (list []string, all bool) {
	if n == nil {
		return nil, false
	}
	if mayAll && yamlfile.Is(n, everyProject) {
		return nil, true
	}
	for _, c := range in.List(path, n, "a list of projects, such as [primes, digits]") {
		switch {
		case c.Kind != yaml.ScalarNode:
			in.Wrong(path, c, "the name of a project")
		case mayAll && c.Value == everyProject:
			in.Fail(c, "all cannot be part of a list; write projects: all")
		default:
			list = append(list, c.Value)
		}
	}
	return list, all
}

func weights(in *yamlfile.Reader, p *plan.Projects, n *yaml.Node) {
	if n == nil {
		return
	}
	if n.Kind != yaml.MappingNode {
		in.Wrong("weights", n, "projects and their weights, such as {primes: 3, digits: 1}")
		return
	}
	p.Weights = map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		w, err := strconv.Atoi(value.Value)
		if err != nil {
			in.Wrong("weights: "+name.Value, value, fmt.Sprintf("a whole number from 1 to %d", plan.MaxWeight))
			continue
		}
		if err := p.CheckWeight(name.Value, w); err != nil {
			in.Fail(name, "%v", err)
		} else if _, twice := p.Weights[name.Value]; twice {
			in.Fail(name, "weights: %s is given twice", name.Value)
		}
		p.Weights[name.Value] = w
	}
	if len(p.Weights) == 0 {
		p.Weights = nil
	}
}

func paused(in *yamlfile.Reader, n *yaml.Node) (is bool, until time.Time) {
	if n == nil {
		return false, until
	}
	if at, err := time.Parse(time.RFC3339, n.Value); err == nil && n.Kind == yaml.ScalarNode {
		return true, at
	}
	if _, known := quantity.Yes(n.Value); !known {
		in.Wrong("paused", n, "yes, no, or an end time such as 2026-12-20T18:00:00Z")
		return true, until // whoever wrote it there meant to pause
	}
	in.Flag("paused", n, &is)
	return is, until
}

// Missing reports whether an error says that there is no file.
func Missing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// clusters reads those beside the first one, and its weight against them; 0: it was left.
func clusters(in *yamlfile.Reader, k map[string]*yaml.Node, r *plan.Rules) {
	if n := k["weight"]; n != nil {
		in.Whole("weight", n, &r.First, 0, plan.MaxWeight)
		r.Left = r.First == 0
	}
	if k["clusters"] == nil {
		return
	}
	for i, n := range in.List("clusters", k["clusters"], "a list of clusters, as written by `sheaf client join`") {
		path := fmt.Sprintf("clusters[%d]", i)
		k, c := in.Keys(path, n, "url", "id", "weight", "projects", "native", "weights"), plan.Cluster{Weight: 1}
		for _, name := range []string{"url", "id"} {
			if k[name] == nil {
				in.Fail(n, "a cluster is missing its %s; sheaf client join URL fills in all fields", name)
			}
		}
		if url := k["url"]; url != nil {
			c.URL = url.Value
		}
		if id := k["id"]; id != nil {
			var err error
			if c.ID, err = task.ParseClusterID(id.Value); err != nil {
				in.Fail(id, "%v", err)
			}
		}
		in.Whole(path+".weight", k["weight"], &c.Weight, 1, plan.MaxWeight)
		projects(in, path+".", k, &c.Projects)
		r.Clusters = append(r.Clusters, c)
	}
}

// clusterTexts are the weight of the first cluster, and the others; nothing where there is only the first.
func clusterTexts(r *plan.Rules) (weight string, others []item) {
	if len(r.Clusters) == 0 && !r.Left {
		return "", nil
	}
	weight = strconv.Itoa(max(r.First, 1))
	if r.Left {
		weight = "0"
	}
	for _, c := range r.Clusters {
		shares := ""
		if len(c.Weights) > 0 {
			shares = ", weights: " + weightsText(c.Weights)
		}
		others = append(others, item{c.ID.String(), fmt.Sprintf("{url: %s, id: %q, weight: %d, projects: %s, native: [%s]%s}",
			strconv.Quote(c.URL), c.ID.String(), c.Weight, allowedText(&c.Projects), strings.Join(c.Native, ", "), shares)})
	}
	return weight, others
}

func allowedText(p *plan.Projects) string {
	if p.AllowAll {
		return everyProject
	}
	return "[" + strings.Join(p.Allow, ", ") + "]"
}

type entry struct {
	name, about string
	value       string // as YAML, in one line
	items       []item // of a value that is a list or a mapping
	none        string // what means the same as to leave the key out, which a new file does without a value
	example     string // what it says then in its place, for whoever reads it
}

// item is an element of a list or a mapping. Its name stays when its text changes.
type item struct{ name, text string }

// newerSettings are written as comments while they are off, because older clients reject keys that they do not know.
var newerSettings = map[string]struct{ off, example string }{
	"cache":      {"", "cache: http://cache.lan:7740"},
	"keep_awake": {"no", "keep_awake: yes"},
}

func entries(r *plan.Rules) []entry {
	all := []entry{
		{name: "projects", value: allowedText(&r.Projects), about: "projects allowed on this machine; all: every project", items: named(r.Allow)},
		{name: "native", value: "[" + strings.Join(r.Native, ", ") + "]", about: "allowed projects that may also run native programs", items: named(r.Native)},
		{name: "weights", value: weightsText(r.Weights), about: "each project's relative share of the work; equal by default", items: weighed(r.Weights), none: "{}", example: weightsExample},
	}
	for _, s := range settings.Of(r) {
		var items []item
		if s.List && s.Value != "" {
			words := quoted(strings.Split(s.Value, ", "))
			s.Value, items = strings.Join(words, ", "), named(words)
		}
		if s.List {
			s.Value = "[" + s.Value + "]"
		}
		newer, isNewer := newerSettings[s.Name]
		if isNewer && s.Value == newer.off {
			s.Value = ""
		}
		all = append(all, entry{name: s.Name, value: s.Value, about: s.About, items: items, example: newer.example})
	}
	pause := strconv.FormatBool(r.Paused)
	if r.Paused && !r.PausedUntil.IsZero() {
		pause = r.PausedUntil.UTC().Format(time.RFC3339)
	}
	weight, clusters := clusterTexts(r)
	list := ""
	for _, c := range clusters {
		list += "\n  - " + c.text
	}
	return slices.Concat(all, []entry{
		{name: "paused", value: pause, about: "true or an end time: no tasks run"},
		{name: "finishing", value: strconv.FormatBool(r.Finishing), about: "true: finish the current tasks and accept no new ones"},
		{name: "weight", value: weight, about: "relative share of the first cluster, whose projects are above; 0: you left it", none: "1"},
		{name: "clusters", value: list, about: "additional clusters, each with its allowed projects", items: clusters, none: "[]"},
	}, partnerEntries(&r.Partners))
}

const weightsExample = "weights: {rare-proteins: 3}"

func (e *entry) line() string {
	first, rest, _ := strings.Cut(e.value, "\n")
	text := strings.TrimRight(e.name+": "+first, " ")
	if e.value == "" && e.example != "" {
		text = "# " + e.example
	}
	text = fmt.Sprintf("%-40s # %s\n", text, e.about)
	if rest != "" {
		text += rest + "\n"
	}
	return text
}

// Encode is a new file for some rules.
func Encode(r plan.Rules) []byte {
	text := "# Rules for this machine's Sheaf client. Change them with sheaf client, or edit this\n# file: a running client reloads it within seconds.\n"
	for _, e := range entries(&r) {
		if e.value != "" || e.none == "" || e.example != "" {
			text += e.line()
		}
	}
	return []byte(text)
}

func named(words []string) (items []item) {
	for _, w := range words {
		items = append(items, item{w, w})
	}
	return items
}

func quoted(words []string) []string {
	for i, w := range words {
		if strings.HasPrefix(w, "-") {
			words[i] = strconv.Quote(w)
		}
	}
	return words
}

func weighed(weights map[string]int) (items []item) {
	for _, name := range slices.Sorted(maps.Keys(weights)) {
		items = append(items, item{name, fmt.Sprintf("%s: %d", name, weights[name])})
	}
	return items
}

// weightsText are the weights in one line; nothing where there is none.
func weightsText(weights map[string]int) string {
	var all []string
	for _, i := range weighed(weights) {
		all = append(all, i.text)
	}
	if len(all) == 0 {
		return ""
	}
	return "{" + strings.Join(all, ", ") + "}"
}
