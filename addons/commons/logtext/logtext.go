// Package logtext puts the entries of a public log into words, for both sheaf log and the website.
package logtext

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// Entry describes an entry in one line of plain text. It returns "" if it does not know the kind of entry.
func Entry(e protocol.LogEntry) string {
	switch w := e.What.(type) {
	case *protocol.AnnouncedRelease:
		return releaseText(w)
	case *protocol.AnnouncedEpoch:
		if w.Key.IsZero() {
			return fmt.Sprintf("spot checks in epoch %d will be drawn using the key with hash %s", w.Epoch, w.Hash)
		}
		return fmt.Sprintf("spot checks in epoch %d were drawn using key %s", w.Epoch, w.Key)
	case *protocol.AnnouncedVerdict:
		return fmt.Sprintf("results from %s for program %s no longer count, because of task %d at level %d of job %s", identity.Name(w.Host), w.Program.Short(), w.Task, w.Level, w.Job)
	case *protocol.AnnouncedErratum:
		then := "it will be recomputed"
		if w.Now != nil {
			then = fmt.Sprintf("the correct result is %s with output %s", w.Now.Exit, w.Now.Output.Short())
		}
		return fmt.Sprintf("task %d at level %d of job %s was wrong (%s with output %s); %s", w.Task, w.Level, w.Job, w.Was.Exit, w.Was.Output.Short(), then)
	case *protocol.AnnouncedPolicy:
		return fmt.Sprintf("policy version %d takes effect on %s", w.Policy.Version, terminal.DateText(w.From))
	case *protocol.AnnouncedClass:
		then := ""
		if w.Until != 0 {
			then = " until " + terminal.DateText(w.Until)
		}
		return fmt.Sprintf("project %s is in class %v%s", w.Project, w.Class, then)
	case *protocol.AnnouncedVersion:
		kind := "WebAssembly"
		if w.Native != "" {
			kind = "native for " + w.Native
		}
		if w.Size == 0 {
			return fmt.Sprintf("app %s of project %s has a private program, known as %s: %s", w.App, w.Project, w.Program, kind)
		}
		return fmt.Sprintf("app %s of project %s has the program %s: %s, %s", w.App, w.Project, w.Program, kind, quantity.BytesText(w.Size))
	case *protocol.AnnouncedVouch:
		return fmt.Sprintf("account %s is vouched for by %s", identity.Name(w.Account), identity.Name(w.By))
	case *protocol.AnnouncedKnown:
		return fmt.Sprintf("account %s is vouched for by the operator %s", identity.Name(w.Account), identity.Name(w.By))
	case *protocol.AnnouncedPartners:
		return partnersText(w)
	case *protocol.AnnouncedOperator:
		return roleText(w)
	case *protocol.AnnouncedSite:
		if !w.Trusted {
			return fmt.Sprintf("the trusted site %q (account %s) was removed by operator %s", w.Name, identity.Name(w.Account), identity.Name(w.By))
		}
		return fmt.Sprintf("account %s is trusted as the site %q by operator %s", identity.Name(w.Account), w.Name, identity.Name(w.By))
	case *protocol.AnnouncedSiteResults:
		return fmt.Sprintf("machines of account %s confirmed each other on %s at level %d of job %s", identity.Name(w.Account), terminal.Plural(w.Results, "result"), w.Level, w.Job)
	case *protocol.AnnouncedBan:
		if w.Until == 0 {
			return fmt.Sprintf("the ban on %s was lifted by operator %s", identity.Name(w.Key), identity.Name(w.By))
		}
		return fmt.Sprintf("%s is banned until %s by the operator %s", identity.Name(w.Key), terminal.DateText(w.Until), identity.Name(w.By))
	case *protocol.AnnouncedCommitment:
		return fmt.Sprintf("the results of the private job %s are fixed by the commitment %s", w.Job, w.Commitment.Short())
	case *protocol.AnnouncedPublication:
		return fmt.Sprintf("the private job %s was published by its owner", w.Job)
	case *protocol.AnnouncedCancel:
		return fmt.Sprintf("job %s was cancelled by operator %s", w.Job, identity.Name(w.By))
	case *protocol.AnnouncedNotice:
		if w.From == 0 {
			return fmt.Sprintf("the deletion notice for job %s was withdrawn by operator %s", w.Job, identity.Name(w.By))
		}
		return fmt.Sprintf("job %s is scheduled to be forgotten on %s by operator %s", w.Job, terminal.DateText(w.From), identity.Name(w.By))
	case *protocol.AnnouncedForget:
		if !w.Chain.IsZero() {
			return fmt.Sprintf("job %s is forgotten with its chain %s", w.Job, w.Chain)
		}
		why := protocol.Retention{Cause: w.Cause, Operator: identity.Name(w.By)}
		return fmt.Sprintf("job %s is forgotten, %s", w.Job, why.Why())
	case *protocol.AnnouncedBorrowed:
		return borrowedText(w)
	case *protocol.AnnouncedLent:
		return lentText(w)
	case *protocol.AnnouncedDay:
		return dayText(w)
	case *protocol.AnnouncedConcentration:
		return fmt.Sprintf("on %s the concentration index for %s was %d out of 10,000 by country and %d by account; for accepted results the index was %d by country and %d by account",
			dayName(w.Day), terminal.Plural(w.Hosts, "machine"), w.Regions.Hosts, w.Operators.Hosts, w.Regions.Decisions, w.Operators.Decisions)
	case *protocol.AnnouncedAgreement:
		line := fmt.Sprintf("job %s of project %s, %s, class %s, priced under policy %d", w.Job, w.Project, terminal.Plural(w.Tasks, "task"), w.Class, w.Policy)
		if w.Due > 0 {
			line += ", due by " + terminal.DateText(w.Due)
		}
		return line
	case *protocol.AnnouncedBill:
		line := fmt.Sprintf("job %s cost %d credits", w.Job, w.Bill.Total)
		if w.Late {
			line += ", and ended after it was due"
		}
		return line
	case *protocol.AnnouncedRestore:
		return fmt.Sprintf("cluster %s was restored from a backup: later entries of the old log are lost", w.Cluster)
	}
	return ""
}

func releaseText(r *protocol.AnnouncedRelease) string {
	out := fmt.Sprintf("job %s, level %d: %s final, starting at task %d", r.Job, r.Level, terminal.Plural(r.Tasks, "task"), r.First)
	if r.Late > 0 {
		out += fmt.Sprintf(", %d still pending", r.Late)
	}
	if r.Failed > 0 {
		out += fmt.Sprintf(", %d failed", r.Failed)
	}
	if r.Errors > 0 {
		out += fmt.Sprintf(", %d exited with an error", r.Errors)
	}
	if !r.LevelRoot.IsZero() {
		out += fmt.Sprintf("; level root %s", r.LevelRoot)
	}
	return out
}

// partnersText describes the partner list after a change.
func partnersText(list *protocol.AnnouncedPartners) string {
	var terms []string
	for _, p := range list.Partners {
		terms = append(terms, p.Cluster.Label()+" gets "+p.Terms())
	}
	text := cmp.Or(strings.Join(terms, ", "), "no partners")
	if list.Closing != nil {
		text += "; the successor is " + list.Closing.Successor.Label()
	}
	if !list.By.IsZero() {
		text += ", as decided by " + identity.Name(list.By)
	}
	return terminal.Printable(text)
}

// roleText describes a change to an operator's role, and says who made the change.
func roleText(o *protocol.AnnouncedOperator) string {
	text := fmt.Sprintf("key %s (%s) has the role %s", o.Key, identity.Name(o.Key), o.Role)
	if o.Role == protocol.RoleNone {
		text = fmt.Sprintf("key %s (%s) no longer has a role", o.Key, identity.Name(o.Key))
	}
	switch {
	case o.Node != "":
		return fmt.Sprintf("%s: a key was replaced on the machine of coordinator %s", text, o.Node)
	case o.By.IsZero():
		return text + ": this key created the cluster"
	}
	return fmt.Sprintf("%s, as decided by %s", text, identity.Name(o.By))
}

// dayText describes how a day's work was divided among the classes.
func dayText(d *protocol.AnnouncedDay) string {
	out := fmt.Sprintf("on %s the fleet did %d credits of work", dayName(d.Day), d.Used)
	for _, c := range d.Classes {
		if c.Used > 0 && d.Used > 0 {
			out += fmt.Sprintf(", %.1f %% for the class %v", 100*float64(c.Used)/float64(d.Used), c.Class)
		}
	}
	return out
}

// dayName returns the date of a day of cluster time.
func dayName(day uint32) string {
	return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
}

// Given describes an amount of donated work.
func Given(g protocol.Given) string {
	return terminal.Plural(g.Results, "result") + " and " + terminal.Plural(g.Credit, "credit")
}

func borrowedText(b *protocol.AnnouncedBorrowed) string {
	var totals []string
	for _, l := range b.Lenders {
		totals = append(totals, fmt.Sprintf("%s so far from machines lent by %s", Given(l.Given), l.Lender))
	}
	return terminal.Printable(strings.Join(totals, "; "))
}

func lentText(l *protocol.AnnouncedLent) string {
	text := fmt.Sprintf("%s so far for partner %s", Given(l.Total), l.Borrower)
	if l.Entry != 0 {
		text += fmt.Sprintf(", according to its entry %d", l.Entry)
	}
	if l.Problem != "" {
		text += "; flagged: " + l.Problem.Text()
	}
	return terminal.Printable(text)
}
