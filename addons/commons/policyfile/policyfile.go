// Package policyfile reads and writes the YAML form of a cluster's policy, which says how computing power is shared
// and what it costs.
package policyfile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task/charter"
)

// MaxSize is the largest size of a policy file, in bytes.
const MaxSize = 64 << 10

// errInvalid is wrapped by the errors in a file's syntax and values.
var errInvalid = errors.New("invalid policy")

// Text returns a complete file for a policy, with a comment on each rule.
func Text(p *charter.Policy) string {
	var b strings.Builder
	section := ""
	for _, r := range rules(p) {
		line := r.key + ": " + r.text
		if r.section != "" {
			line = "  " + line
			if r.section != section {
				b.WriteString(r.section + ":\n")
			}
		}
		section = r.section
		fmt.Fprintf(&b, "%-30s # %s\n", line, r.comment)
	}
	return b.String()
}

// Read returns p with the changes in a file. Rules that the file omits keep their values.
func Read(b []byte, p charter.Policy) (charter.Policy, error) {
	in := yamlfile.Reader{What: "policy", Most: MaxSize, Empty: "the file is empty; run `sheaf operator policy` to print a policy that you can edit"}
	doc := in.Document(b)
	if doc == nil {
		return p, in.Err(errInvalid)
	}
	keys := map[string][]string{} // by section
	for _, r := range rules(&p) {
		if r.section != "" && keys[r.section] == nil {
			keys[""] = append(keys[""], r.section)
		}
		keys[r.section] = append(keys[r.section], r.key)
	}
	nodes := map[string]map[string]*yaml.Node{"": in.Keys("", doc, keys[""]...)}
	for _, r := range rules(&p) {
		if n := nodes[""][r.section]; n != nil && nodes[r.section] == nil {
			nodes[r.section] = in.Keys(r.section, n, keys[r.section]...)
		}
		if n := nodes[r.section][r.key]; n != nil {
			r.read(&in, r.name(), n)
		}
	}
	return p, cmp.Or(in.Err(errInvalid), p.Check())
}

// Changes returns a row for each rule in which two policies differ: its name, the old value and the new value.
func Changes(before, after *charter.Policy) (rows [][]string) {
	old := rules(before)
	for i, r := range rules(after) {
		if r.text != old[i].text {
			rows = append(rows, []string{r.name(), quantity.Clip(old[i].text, 40), quantity.Clip(r.text, 40)})
		}
	}
	return rows
}
