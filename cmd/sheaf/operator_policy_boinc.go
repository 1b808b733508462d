package main

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
	"github.com/sheafgrid/sheaf/task/charter"
)

// noInvitation is how a policy file says that anybody may make a BOINC account.
const noInvitation = "none"

// boincRule is a line of the part boinc of a policy file. Unlike the others, these are no numbers.
type boincRule struct{ key, value, means string }

func boincRules(p *charter.Policy) []boincRule {
	enabled := "yes"
	if p.BoincOff {
		enabled = "no"
	}
	return []boincRule{
		{"enabled", enabled, "BOINC clients are served, once the cluster has an application for them"},
		{"invitation", cmp.Or(p.BoincInvitation, noInvitation), "a code that new BOINC accounts need; only its digest is published"},
		{"terms", strconv.Quote(p.BoincTerms), "what you add to the terms of use"},
	}
}

func boincPolicyText(p *charter.Policy) string {
	text := "boinc:\n"
	for _, r := range boincRules(p) {
		text += fmt.Sprintf("%-30s # %s\n", "  "+r.key+": "+r.value, r.means)
	}
	return text
}

func boincPolicyChanges(before, after *charter.Policy) (rows [][]string) {
	was := boincRules(before)
	for i, r := range boincRules(after) {
		if r.value != was[i].value {
			rows = append(rows, []string{"boinc." + r.key, quantity.Clip(was[i].value, 40), quantity.Clip(r.value, 40)})
		}
	}
	return rows
}

func readBoincPolicy(in *yamlfile.Reader, n *yaml.Node, p *charter.Policy) {
	values, enabled := in.Keys("boinc", n, "enabled", "invitation", "terms"), !p.BoincOff
	in.Flag("boinc.enabled", values["enabled"], &enabled)
	p.BoincOff = !enabled
	if n := values["terms"]; n != nil {
		p.BoincTerms = strings.TrimSpace(in.Text("boinc.terms", n, `"The University of Example runs this cluster."`))
	}
	if n := values["invitation"]; n != nil {
		switch code := strings.TrimSpace(in.Text("boinc.invitation", n, noInvitation)); {
		case code == noInvitation:
			p.BoincInvitation = ""
		case charter.IsInvitation(code): // as the policy was printed
			p.BoincInvitation = code
		case utf8.RuneCountInString(code) < charter.MinInvitation:
			in.Fail(n, "boinc.invitation: anybody can try codes against the public policy, so use %d random characters or more, or write %s", charter.MinInvitation, noInvitation)
		default:
			p.BoincInvitation = charter.Invitation(code)
		}
	}
}
