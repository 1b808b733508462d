package main

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type operatorPolicyCommand struct {
	Set string `help:"File with the changes. Without --yes, only shows what would change." type:"path" placeholder:"FILE"`
	Yes bool   `help:"Announce the change in the public log."`
	serverFlags
}

func (c *operatorPolicyCommand) Run(a *app) error {
	if c.Set == "" {
		return c.show(a)
	}
	b, err := fsutil.ReadSmall(a.Context, c.Set, maxPolicyFile)
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	v, err := get[protocol.PolicyView](a.Context, s, protocol.PathPolicy)
	if err != nil {
		return err
	}
	latest := v.Latest()
	next, err := readPolicy(b, latest)
	if err != nil {
		return terminal.WithExit(fmt.Errorf("%s: %w", c.Set, err), terminal.ExitInvalid)
	}
	changes := policyChanges(&latest, &next)
	days := v.Policy.Days(&next)
	if next.Keep != latest.Keep && next.Keep > 0 {
		if err := s.tellLosses(a, &next, v.Time+task.Millis(days)*charter.Day); err != nil {
			return err
		}
	}
	if len(changes) > 0 && c.Yes {
		if _, err := s.Call(a.Context, protocol.PurposeSetPolicy, protocol.SetPolicy{Policy: next}); err != nil {
			return err
		}
	}
	a.Print(struct {
		Changes   int            `json:"changes"`
		Announced bool           `json:"announced"`
		Days      uint16         `json:"days"` // until it holds
		Policy    charter.Policy `json:"policy"`
	}{len(changes), c.Yes && len(changes) > 0, days, next})
	if len(changes) == 0 {
		a.Say("%s says what holds already, or was announced. Nothing is to be changed.", c.Set)
		return nil
	}
	a.Table([]string{"RULE", "LATEST", "THEN"}, changes)
	a.Say("")
	when := "at once"
	if days > 0 {
		when = fmt.Sprintf("in %s, as the present policy promises", terminal.Plural(int(days), "day"))
	}
	if c.Yes {
		a.Say("Announced in the public log. It takes effect %s.", when)
	} else {
		a.Say("Nothing is changed yet. With --yes the change is announced, and takes effect %s.", when)
	}
	return nil
}

func (c *operatorPolicyCommand) show(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	v, err := get[protocol.PolicyView](a.Context, s, protocol.PathPolicy)
	if err != nil {
		return err
	}
	a.Print(v)
	a.Say("# Policy %d, which holds now.", v.Policy.Version)
	a.Say("%s", policyText(&v.Policy))
	if v.Coming != nil {
		a.Say("# From %s on, as policy %d:", at(v.From, v.Time), v.Coming.Version)
		for _, r := range policyChanges(&v.Policy, v.Coming) {
			a.Say("#   %s: %s instead of %s", r[0], r[2], r[1])
		}
	}
	return nil
}

// at is when something is by this machine's clock that is at a cluster time.
func at(then, now task.Millis) string {
	return time.Now().Add(time.Duration(then-now) * time.Millisecond).Format("2006-01-02 15:04")
}

type operatorAdmitCommand struct {
	Project string        `arg:"" help:"The project's name."`
	Class   charter.Class `help:"The class: open, newcomer, education or civic." required:"" placeholder:"CLASS"`
	serverFlags
}

func (c *operatorAdmitCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeAdmit, protocol.Admit{Project: c.Project, Class: c.Class})
	if err != nil {
		return err
	}
	a.Print(map[string]any{"project": c.Project, "class": c.Class, "existed": done.Existed})
	a.Say("The project %s belongs to the class %s %s.", c.Project, c.Class, map[bool]string{true: "already", false: "now"}[done.Existed])
	return nil
}

type vouchCommand struct {
	Key task.Key `arg:"" help:"The account's key: the line \"public\" of its account.key says."`
	serverFlags
}

func (c *vouchCommand) Run(a *app) error {
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeVouch, protocol.Vouch{Account: c.Key})
	if err != nil {
		return err
	}
	a.Print(map[string]any{"account": c.Key, "existed": done.Existed})
	if done.Existed {
		a.Say("You, or enough others, have vouched for account %s before.", c.Key)
	} else {
		a.Say("You vouched for account %s. The public log says so.", c.Key)
	}
	return nil
}

// A policy file says who gets how much, and what it costs. What it leaves out stays as it is. sheaf operator policy
// prints one.

// policyRule is one line of a policy file.
type policyRule struct {
	part, key string // part: the mapping that it stands in, if any
	means     string
	percent   bool // the number is kept in ‰, and written in percent
	days      bool // the number is kept in days, and written as a time; 0 is "forever"
	get       func(*charter.Policy) uint64
	set       func(*charter.Policy, uint64)
	most      uint64 // that fits; charter.Policy.Check knows what makes sense
}

// name is how people find the rule.
func (r *policyRule) name() string {
	if r.part == "" {
		return r.key
	}
	return r.part + "." + r.key
}

// text is the rule's value as the file has it.
func (r *policyRule) text(p *charter.Policy) string {
	v := r.get(p)
	switch {
	case r.days && v == 0:
		return forever
	case r.days && v%365 == 0:
		return fmt.Sprint(v/365, "y")
	case r.days:
		return fmt.Sprint(v, "d")
	}
	if !r.percent {
		return strconv.FormatUint(v, 10)
	}
	text := strconv.FormatUint(v/10, 10)
	if v%10 != 0 {
		text += "." + strconv.FormatUint(v%10, 10)
	}
	return text + "%"
}

func rule[N uint8 | uint16 | uint32](part, key, means string, at func(*charter.Policy) *N) policyRule {
	return policyRule{
		part: part, key: key, means: means, most: uint64(^N(0)), percent: part == "floors", days: key == "keep",
		get: func(p *charter.Policy) uint64 { return uint64(*at(p)) },
		set: func(p *charter.Policy, v uint64) { *at(p) = N(v) },
	}
}

// policyRules are those of a policy, in the order of its file.
func policyRules() []policyRule {
	return []policyRule{
		rule("floors", "newcomer", "of the fleet, whenever newcomers have work", func(p *charter.Policy) *uint16 { return &p.Floors.Newcomer }),
		rule("floors", "education", "teaching", func(p *charter.Policy) *uint16 { return &p.Floors.Education }),
		rule("floors", "civic", "work in the public interest", func(p *charter.Policy) *uint16 { return &p.Floors.Civic }),
		rule("floors", "guest", "all accounts together that nobody vouched for", func(p *charter.Policy) *uint16 { return &p.Floors.Guest }),
		rule("", "lent_minutes", "how long a task may run that uses what a class leaves", func(p *charter.Policy) *uint16 { return &p.Lent }),
		rule("", "newcomer_days", "for how long a project counts as a newcomer's", func(p *charter.Policy) *uint16 { return &p.Newcomers }),
		rule("", "vouchers", "accounts that must vouch for one, where the operator does not", func(p *charter.Policy) *uint8 { return &p.Vouchers }),
		rule("", "vouches_per_quarter", "for how many others an account may vouch", func(p *charter.Policy) *uint8 { return &p.Vouches }),
		rule("", "notice_days", "other prices, and that results are deleted, are announced so long before", func(p *charter.Policy) *uint16 { return &p.Notice }),
		rule("", "keep", "results are deleted so long after a job's end, such as 90d or 2y", func(p *charter.Policy) *uint16 { return &p.Keep }),
		rule("prices", "work_permille", "for 1,000 credits that volunteers earn", func(p *charter.Policy) *uint32 { return &p.Prices.Work }),
		rule("prices", "memory_mib", "that a task may have for that; twice as much costs twice as much", func(p *charter.Policy) *uint32 { return &p.Prices.Memory }),
		rule("prices", "transfer_per_mib", "credits for each MiB of inputs that a task reads", func(p *charter.Policy) *uint32 { return &p.Prices.Transfer }),
		rule("prices", "storage_per_gib_day", "credits for each GiB of inputs and day", func(p *charter.Policy) *uint32 { return &p.Prices.Storage }),
	}
}

// policyText is a policy as a file.
func policyText(p *charter.Policy) string {
	var b strings.Builder
	part := ""
	for _, r := range policyRules() {
		if r.part != part && r.part != "" {
			fmt.Fprintf(&b, "%s:\n", r.part)
		}
		indent := ""
		if part = r.part; part != "" {
			indent = "  "
		}
		fmt.Fprintf(&b, "%-30s # %s\n", fmt.Sprintf("%s%s: %s", indent, r.key, r.text(p)), r.means)
	}
	return b.String() + boincPolicyText(p)
}

// errPolicyFile is wrapped by what is wrong with a policy file.
var errPolicyFile = errors.New("policy cannot be used")

// maxPolicyFile is the most bytes that a policy file may have.
const maxPolicyFile = 64 << 10

// readPolicy changes a policy as a file says.
func readPolicy(b []byte, p charter.Policy) (charter.Policy, error) {
	in := yamlfile.Reader{What: "policy", Most: maxPolicyFile, Empty: "it says nothing; sheaf operator policy prints one to begin with"}
	doc := in.Document(b)
	if doc == nil {
		return p, in.Err(errPolicyFile)
	}
	rules := policyRules()
	parts := map[string][]string{}
	for _, r := range rules {
		if r.part != "" && parts[r.part] == nil {
			parts[""] = append(parts[""], r.part)
		}
		parts[r.part] = append(parts[r.part], r.key)
	}
	values := map[string]map[string]*yaml.Node{"": in.Keys("", doc, append(parts[""], "boinc")...)}
	for _, part := range []string{"floors", "prices"} {
		if n := values[""][part]; n != nil {
			values[part] = in.Keys(part, n, parts[part]...)
		}
	}
	for _, r := range rules {
		if n := values[r.part][r.key]; n != nil {
			r.read(&in, n, &p)
		}
	}
	if n := values[""]["boinc"]; n != nil {
		readBoincPolicy(&in, n, &p)
	}
	if err := in.Err(errPolicyFile); err != nil {
		return p, err
	}
	return p, p.Check()
}

// read takes the rule's value.
func (r *policyRule) read(in *yamlfile.Reader, n *yaml.Node, p *charter.Policy) {
	if r.days {
		if v, ok := in.Amount(r.name(), n, parseDays, "whole days from 1d to 100y, or "+forever); ok {
			r.set(p, v)
		}
		return
	}
	if !r.percent {
		v := 0
		in.Whole(r.name(), n, &v, 0, int(r.most))
		r.set(p, uint64(v))
		return
	}
	const want = "a part of the fleet from 0% to 100%, such as 2.5%"
	v, ok := in.Amount(r.name(), n, func(text string) (uint64, error) {
		v, err := quantity.Share(text, 1000)
		switch {
		case err != nil:
			return 0, err
		case !strings.Contains(quantity.Plain(text), "%"):
			return 0, errors.New("it has no %")
		case !v.IsUint64() || v.Uint64() > 1000:
			return 0, errors.New("it is more than all, or less than nothing")
		}
		return v.Uint64(), nil
	}, want)
	if ok {
		r.set(p, v)
	}
}

// forever is how a policy file says that results are kept for good.
const forever = "forever"

func parseDays(text string) (uint64, error) {
	if text == forever {
		return 0, nil
	}
	d, err := quantity.Duration(text)
	switch ms := task.Millis(d.Milliseconds()); {
	case err != nil:
		return 0, err
	case ms == 0 || ms > protocol.MaxKeep || ms%charter.Day != 0:
		return 0, errors.New("it is out of range, or no whole number of days")
	default:
		return uint64(ms / charter.Day), nil
	}
}

// tellLosses says how many jobs a policy forgets as soon as it holds, beyond those that go by then anyway.
func (s *session) tellLosses(a *app, next *charter.Policy, from task.Millis) error {
	if err := s.upgraded(a); err != nil {
		return err
	}
	before := max(1, from-task.Millis(next.Keep)*charter.Day)
	jobs, err := s.kept(a.Context, url.Values{"ended_before": {fmt.Sprint(int64(before))}})
	lost, bytes := 0, uint64(0)
	for _, j := range jobs {
		if r := j.Retention; r == nil || r.Until > from {
			lost, bytes = lost+1, bytes+j.Stored
		}
	}
	if lost > 0 {
		a.Say("The new keep deletes the results of %s%s as soon as it takes effect.", terminal.Plural(lost, "job"), sizeText(bytes))
	}
	return err
}

// policyChanges are the rules by which two policies differ, each with both values.
func policyChanges(before, after *charter.Policy) (rows [][]string) {
	for _, r := range policyRules() {
		if r.get(before) != r.get(after) {
			rows = append(rows, []string{r.name(), r.text(before), r.text(after)})
		}
	}
	return append(rows, boincPolicyChanges(before, after)...)
}
