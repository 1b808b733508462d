package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// entry is a key of the file.
type entry struct {
	name  string
	value string // in YAML
	about string
}

// Encode returns a new file for some rules.
func Encode(r plan.Rules) []byte {
	text := "# Rules for this machine's Sheaf client. Change them with sheaf client, or edit this\n# file: a running client reloads it within seconds.\n"
	for _, e := range entries(&r) {
		if e.name != "weight" || len(r.Clusters) > 0 || r.Left { // a single cluster has no weight
			text += e.line()
		}
	}
	return []byte(text)
}

// entries returns every key, always in the same order.
func entries(r *plan.Rules) []entry {
	all := []entry{
		{"projects", allowedText(&r.Projects), "projects allowed on this machine; all: every project"},
		{"native", listText(r.Native), "allowed projects that may also run native programs"},
		{"weights", weightsText(r.Weights), "each project's relative share of the work, such as {rare-proteins: 3}"},
	}
	for _, s := range settings.Of(r) {
		if s.List {
			s.Value = listText(strings.Split(s.Value, ", "))
		}
		all = append(all, entry{s.Name, s.Value, s.About})
	}
	pause := strconv.FormatBool(r.Paused)
	if r.Paused && !r.PausedUntil.IsZero() {
		pause = r.PausedUntil.UTC().Format(time.RFC3339)
	}
	weight := max(r.First, 1)
	if r.Left {
		weight = 0
	}
	var clusters, choices string
	for _, c := range r.Clusters {
		clusters += fmt.Sprintf("\n  - {url: %q, id: %q, weight: %d, projects: %s, native: %s, weights: %s}",
			c.URL, c.ID, c.Weight, allowedText(&c.Projects), listText(c.Native), weightsText(c.Weights))
	}
	for _, c := range r.Partners.Choices {
		id := ""
		if !c.ID.IsZero() {
			id = fmt.Sprintf(", id: %q", c.ID)
		}
		choices += fmt.Sprintf("\n  - {address: %q%s, denied: %t, allow: %s, deny: %s}", c.Address, id, c.Denied, listText(c.Allow), listText(c.Deny))
	}
	return append(all, []entry{
		{"paused", pause, "true or an end time: no tasks run"},
		{"finishing", strconv.FormatBool(r.Finishing), "true: finish the current tasks and accept no new ones"},
		{"weight", strconv.Itoa(weight), "relative share of the first cluster, whose projects are above; 0: you left it"},
		{"clusters", cmp.Or(clusters, "[]"), "additional clusters, each with its allowed projects"},
		{"partners", strconv.FormatBool(r.Partners.On), "true: also compute for your clusters' partners"},
		{"partner_choices", cmp.Or(choices, "[]"), "what you have allowed and denied at partners"},
	}...)
}

func allowedText(p *plan.Projects) string {
	if p.AllowAll {
		return everyProject
	}
	return listText(p.Allow)
}

func listText(words []string) string {
	words = slices.Clone(words)
	for i, w := range words {
		if strings.HasPrefix(w, "-") {
			words[i] = strconv.Quote(w)
		}
	}
	return "[" + strings.Join(words, ", ") + "]"
}

func weightsText(weights map[string]int) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(weights)) {
		all = append(all, fmt.Sprintf("%s: %d", name, weights[name]))
	}
	return "{" + strings.Join(all, ", ") + "}"
}
