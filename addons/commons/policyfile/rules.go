package policyfile

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// rule is one line of a policy file.
type rule struct {
	section, key string // section is empty at the top level
	comment      string
	value
}

// value is a field of a policy: its text in the file, and a function that sets the field from a YAML node.
type value struct {
	text string
	read func(in *yamlfile.Reader, name string, n *yaml.Node)
}

// name returns the rule's name in messages, such as floors.civic.
func (r rule) name() string { return strings.TrimPrefix(r.section+"."+r.key, ".") }

// rules returns the rules of a policy, in the order of the file. Reading a rule changes p.
func rules(p *charter.Policy) []rule {
	return []rule{
		{"floors", "newcomer", "of the fleet, whenever newcomers have work", share(&p.Floors.Newcomer)},
		{"floors", "education", "teaching", share(&p.Floors.Education)},
		{"floors", "civic", "work in the public interest", share(&p.Floors.Civic)},
		{"floors", "guest", "shared by all accounts that have not been vouched for", share(&p.Floors.Guest)},
		{"", "lent_minutes", "how long a task may run on a class's unused share", number(&p.Lent)},
		{"", "newcomer_days", "how long a project counts as a newcomer", number(&p.Newcomers)},
		{"", "vouchers", "how many accounts must vouch for an account, unless an operator does", number(&p.Vouchers)},
		{"", "vouches_per_quarter", "how many other accounts an account may vouch for", number(&p.Vouches)},
		{"", "notice_days", "advance notice for price changes and for deleting results", number(&p.Notice)},
		{"", "keep", "retention period for results after a job ends, such as 90d or 2y", days(&p.Keep)},
		{"", "private", "refuse new jobs that would stay private for longer than this, such as 1y", days(&p.Private)},
		{"prices", "work_permille", "credits charged per 1,000 credits that volunteers earn", number(&p.Prices.Work)},
		{"prices", "memory_mib", "memory per task included in that price; twice as much costs double", number(&p.Prices.Memory)},
		{"prices", "transfer_per_mib", "credits for each MiB of inputs that a task reads", number(&p.Prices.Transfer)},
		{"prices", "storage_per_gib_day", "credits per day for each GiB of stored inputs", number(&p.Prices.Storage)},
		{"boinc", "enabled", "serve BOINC clients, once the cluster has an application for them", enabled(&p.BoincOff)},
		{"boinc", "invitation", "a code that new BOINC accounts need; only its digest is published", invitation(&p.BoincInvitation)},
		{"boinc", "terms", "your additions to the terms of use", terms(&p.BoincTerms)},
	}
}

// number accepts any whole number that fits the field. charter.Policy.Check rejects the unreasonable values.
func number[N uint8 | uint16 | uint32](field *N) value {
	return value{fmt.Sprint(*field), func(in *yamlfile.Reader, name string, n *yaml.Node) {
		v := 0
		in.Whole(name, n, &v, 0, int(^N(0)))
		*field = N(v)
	}}
}

// amount reads a number with a unit. want describes the valid values in an error.
func amount(field *uint16, text string, parse func(string) (uint64, error), want string) value {
	return value{text, func(in *yamlfile.Reader, name string, n *yaml.Node) {
		if v, ok := in.Amount(name, n, parse, want); ok {
			*field = uint16(v)
		}
	}}
}

// share writes a number of thousandths as a percentage.
func share(field *uint16) value {
	return amount(field, fmt.Sprint(float64(*field)/10, "%"), parseShare, "a share of the fleet from 0% to 100%, such as 2.5%")
}

func parseShare(text string) (uint64, error) {
	v, err := quantity.Share(text, 1000)
	switch {
	case err != nil:
		return 0, err
	case !strings.Contains(quantity.Plain(text), "%"):
		return 0, errors.New("it has no % sign")
	case !v.IsUint64() || v.Uint64() > 1000:
		return 0, errors.New("it is out of range")
	}
	return v.Uint64(), nil
}

// forever stands for a retention period of 0 days, which means that results are never deleted.
const forever = "forever"

// days writes a number of days as a duration, such as 90d or 2y.
func days(field *uint16) value {
	text := fmt.Sprint(*field, "d")
	switch {
	case *field == 0:
		text = forever
	case *field%365 == 0:
		text = fmt.Sprint(*field/365, "y")
	}
	return amount(field, text, parseDays, "a whole number of days from 1d to 100y, or "+forever)
}

func parseDays(text string) (uint64, error) {
	if text == forever {
		return 0, nil
	}
	d, err := quantity.Duration(text)
	switch ms := task.Millis(d.Milliseconds()); {
	case err != nil:
		return 0, err
	case ms == 0 || ms > protocol.MaxKeep || ms%charter.Day != 0:
		return 0, errors.New("it is out of range, or not a whole number of days")
	default:
		return uint64(ms / charter.Day), nil
	}
}

// enabled writes the opposite of a field as yes or no.
func enabled(off *bool) value {
	text := "yes"
	if *off {
		text = "no"
	}
	return value{text, func(in *yamlfile.Reader, name string, n *yaml.Node) {
		on := !*off
		in.Flag(name, n, &on)
		*off = !on
	}}
}

func terms(field *string) value {
	return value{strconv.Quote(*field), func(in *yamlfile.Reader, name string, n *yaml.Node) {
		*field = strings.TrimSpace(in.Text(name, n, `"The University of Example runs this cluster."`))
	}}
}

// noInvitation means that anyone may create a BOINC account.
const noInvitation = "none"

// invitation reads an invitation code, and stores only its digest.
func invitation(field *string) value {
	return value{cmp.Or(*field, noInvitation), func(in *yamlfile.Reader, name string, n *yaml.Node) {
		switch code := strings.TrimSpace(in.Text(name, n, noInvitation)); {
		case code == noInvitation:
			*field = ""
		case charter.IsInvitation(code): // already a digest, as Text prints it
			*field = code
		case utf8.RuneCountInString(code) < charter.MinInvitation:
			in.Fail(n, "boinc.invitation: a short code can be guessed from its digest in the public policy; use at least %d random characters, or write %s", charter.MinInvitation, noInvitation)
		default:
			*field = charter.Invitation(code)
		}
	}}
}
