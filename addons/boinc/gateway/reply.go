package gateway

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// schedulerVersion is that of the BOINC server whose replies these are like: 7.20.
const schedulerVersion = 720

// How often a client calls at least, unless the fleet is so large that it is told to call less.
const (
	callWhileIdle  = time.Minute      // left to itself it would back off for up to a day
	callWhileBusy  = 20 * time.Second // idle machines take over the tasks of one that is silent for half a minute
	callWhileUnfit = 6 * time.Hour    // the machine can get no work until its owner or an operator changes something
)

// beginReply has no master_url: a cluster has several addresses, and a client that reads another than its own asks its
// owner to attach again.
func beginReply() *writer {
	x := &writer{b: make([]byte, 0, 6<<10)}
	x.open("scheduler_reply")
	x.integer("scheduler_version", schedulerVersion)
	return x
}

// reply tells a client what its exchange came to.
func (s *Server) reply(ctx context.Context, c *contact, answer *protocol.ExchangeReply) (*writer, error) {
	x := beginReply()
	x.delay(max(leastDelay, time.Duration(answer.AfterMillis)*time.Millisecond))
	next := callWhileIdle
	switch {
	case len(c.held)+len(answer.Attempts) > 0:
		next = callWhileBusy
	case c.unfit != "":
		next = callWhileUnfit
	}
	x.decimal("next_rpc_delay", max(next, time.Duration(answer.NextMillis)*time.Millisecond).Seconds())
	var bases []string
	var jobs []job
	var own []appJob
	var images []image
	s.Node.View(func(st *state.State) {
		var sandboxed []protocol.Attempt
		own, sandboxed = c.splitJobs(st, answer.Attempts)
		bases, jobs = s.bases(st), bundle(st, sandboxed, int(c.facts.Cores))
		images = imagesOf(st, c.held, jobs)
		s.writeAccount(x, st, c)
	})
	s.writeImages(x, images, bases)
	s.writeMessages(x, c, answer)
	for _, name := range c.acked {
		x.named("result_ack", name)
	}
	for _, name := range unneeded(c.held, answer.Cancel) {
		x.named("result_abort", name)
	}
	for _, d := range c.devices {
		if d.gpu != "" && len(d.choices) == 0 {
			x.text("no_rsc_apps", shown([]byte(d.gpu), 64))
		}
	}
	if app := c.signed; app != nil {
		key, endorsed, _ := app.KeyFor(c.codeSignKey)
		x.verbatim("code_sign_key", string(key))
		x.verbatim("code_sign_key_signature", string(endorsed))
	}
	if len(jobs) > 0 && c.application != nil {
		if err := s.writeJobs(ctx, x, c, jobs, bases, answer.Time, s.linkDeadline(answer)); err != nil {
			return nil, err
		}
	}
	err := s.writeAppJobs(ctx, x, c, own, bases, answer.Time, s.linkDeadline(answer))
	x.close("scheduler_reply")
	return x, err
}

func (s *Server) writeAccount(x *writer, st *state.State, c *contact) {
	b, ok := st.Boinc.ByID(c.account)
	if !ok {
		return // it was closed a moment ago
	}
	a, own := st.Account(c.account), st.Boinc.HostCredit(c.host.id)
	credit := own
	if !c.weak { // a shared account has too many hosts to add up for each request
		credit = st.Boinc.Credit(c.account)
	}
	credit, own = userCredit(st, b, credit), hostCredit(st, c.host.id, own)
	x.text("project_name", projectName(st))
	x.integer("userid", userID(st, b))
	x.text("user_name", a.Name)
	x.text("team_name", st.Registry.TeamName(a.Team))
	x.decimal("user_total_credit", cobblestones(credit.Total))
	x.decimal("user_expavg_credit", cobblestones(credit.Recent))
	x.integer("user_create_time", unixTime(a.Created))
	email, crossProject := b.Login.Email, b.CrossProject
	if c.weak {
		email, crossProject = c.token.emailHash(), c.token
	}
	x.hash("email_hash", email)
	x.hash("cross_project_id", crossProject)
	x.hash("external_cpid", b.Public)
	if number := numberOf(st, c.host.id); number != c.request.host { // the client begins its rpc_seqno again when it reads this
		x.integer("hostid", int64(number))
	}
	x.decimal("host_total_credit", cobblestones(own.Total))
	x.decimal("host_expavg_credit", cobblestones(own.Recent))
	x.integer("host_create_time", unixTime(st.Host(c.host.id).Created))
	owner := b
	if c.weak {
		owner = nil
	}
	s.writeLinks(x, &st.Cluster().Profile, owner)
}

func (s *Server) writeMessages(x *writer, c *contact, answer *protocol.ExchangeReply) {
	asked := slices.ContainsFunc(c.devices, func(d *device) bool { return d.seconds+d.idle > 0 })
	if c.trickles {
		x.message(inLog, noTrickles)
		x.flag("message_ack") // or the client would send them for ever
	}
	switch {
	case c.untrusted != "" && len(answer.Attempts) == 0 && (asked || c.unfit != ""):
		x.message(asANotice, askForTrust(c.untrusted, s.URL+pathAccount))
	case c.unfit != "":
		x.message(asANotice, c.unfit)
	case !asked || len(answer.Attempts) > 0:
	case c.wanted == 0:
		x.message(inLog, "This computer has enough tasks for the next few minutes. It will get more when it needs them.")
	default:
		text, priority := noWork(c.whyPassedBy(answer.Reason), s.URL+pathAccount)
		x.message(priority, text)
	}
	if answer.Found != nil {
		x.message(asANotice, wrongResult(answer.Found))
	}
}

// unneeded are the jobs of which nobody waits for any attempt.
func unneeded(held []string, cancelled []task.AttemptID) (names []string) {
	slices.Sort(cancelled)
	for _, name := range held {
		if !slices.ContainsFunc(AttemptsOf(name), func(id task.AttemptID) bool {
			_, found := slices.BinarySearch(cancelled, id)
			return !found
		}) {
			names = append(names, name)
		}
	}
	return names
}

func (x *writer) named(tag, name string) {
	x.open(tag)
	x.text("name", name)
	x.close(tag)
}

// verbatim writes a key or a signature, which the client copies byte for byte; or nothing, if there is none.
func (x *writer) verbatim(tag, text string) {
	if text != "" {
		x.open(tag)
		x.raw(text)
		x.raw("\n")
		x.close(tag)
	}
}

// ceiling rounds up, to most at most.
func ceiling(f float64, most int) int { return int(math.Ceil(min(f, float64(most)))) }
