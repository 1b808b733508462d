// Package rules keeps the owner's rules (plan.Rules) in a file that a person can read and change.
package rules

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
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

// Save stores the rules, and keeps the owner's comments. If the file cannot be edited in place, it is set Aside.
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
		k := in.Keys("", n, append([]string{"projects", "native", "weights", "paused", "finishing", "weight", "clusters", "partners", "partner_choices"}, settings.Names()...)...)
		for _, s := range settings.Of(&r) {
			set(&in, &r, s, k[s.Name])
		}
		if load := k["others_percent"]; load != nil && load.LineComment == olderRemark && r.When.Load == 0 {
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

// olderRemark follows others_percent in the files of early releases, where the value any meant plan.AllLoad.
const olderRemark = "# of the processors that other programs may take; above, no task runs"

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
	n := k["projects"]
	p.AllowAll = n != nil && yamlfile.Is(n, everyProject)
	if !p.AllowAll {
		p.Allow = names(in, path+"projects", n)
	}
	if slices.Contains(p.Allow, everyProject) {
		in.Fail(n, "all cannot be part of a list; write projects: all")
	}
	p.Native = names(in, path+"native", k["native"])
	for _, f := range in.Fields("weights", k["weights"], "projects and their weights, such as {primes: 3, digits: 1}") {
		weight, err := strconv.Atoi(f.Value.Value)
		if err != nil {
			in.Wrong("weights: "+f.Name, f.Value, fmt.Sprintf("a whole number from 1 to %d", plan.MaxWeight))
		} else if err := p.CheckWeight(f.Name, weight); err != nil {
			in.Fail(f.Key, "%v", err)
		}
		if p.Weights == nil {
			p.Weights = map[string]int{}
		}
		p.Weights[f.Name] = weight
	}
}

func names(in *yamlfile.Reader, path string, n *yaml.Node) (list []string) {
	for _, c := range in.List(path, n, "a list of projects, such as [primes, digits]") {
		if c.Kind != yaml.ScalarNode {
			in.Wrong(path, c, "the name of a project")
		}
		list = append(list, c.Value)
	}
	return list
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

// clusters reads the additional clusters, and the weight of the first one, which is 0 if the owner has left it.
func clusters(in *yamlfile.Reader, k map[string]*yaml.Node, r *plan.Rules) {
	in.Whole("weight", k["weight"], &r.First, 0, plan.MaxWeight)
	r.Left = k["weight"] != nil && r.First == 0
	for i, n := range in.List("clusters", k["clusters"], "a list of clusters, as written by `sheaf client join`") {
		path := fmt.Sprintf("clusters[%d]", i)
		k := in.Keys(path, n, "url", "id", "weight", "projects", "native", "weights")
		c := plan.Cluster{URL: in.Text(path+".url", k["url"], "https://coordinator.example:7710"), ID: clusterID(in, k["id"]), Weight: 1}
		in.Whole(path+".weight", k["weight"], &c.Weight, 1, plan.MaxWeight)
		projects(in, path+".", k, &c.Projects)
		r.Clusters = append(r.Clusters, c)
	}
}

func partners(in *yamlfile.Reader, k map[string]*yaml.Node, p *plan.Partners) {
	in.Flag("partners", k["partners"], &p.On)
	for i, n := range in.List("partner_choices", k["partner_choices"], "a list of partners, as written by `sheaf client partners deny`") {
		path := fmt.Sprintf("partner_choices[%d]", i)
		k := in.Keys(path, n, "address", "id", "denied", "allow", "deny")
		c := plan.PartnerChoice{
			Address: in.Text(path+".address", k["address"], "other.example:7710"), ID: clusterID(in, k["id"]),
			Allow: names(in, path+".allow", k["allow"]), Deny: names(in, path+".deny", k["deny"]),
		}
		in.Flag(path+".denied", k["denied"], &c.Denied)
		p.Choices = append(p.Choices, c)
	}
}

func clusterID(in *yamlfile.Reader, n *yaml.Node) task.ClusterID {
	if n == nil {
		return task.ClusterID{}
	}
	id, err := task.ParseClusterID(n.Value)
	if err != nil {
		in.Fail(n, "%v", err)
	}
	return id
}
