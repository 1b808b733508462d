package gateway

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// contact is one scheduler request on its way.
type contact struct {
	*request
	weak       bool          // the client has a weak account key
	secret     Authenticator // only with a full key
	token      hostToken     // only with a weak key
	accountKey task.Key
	account    task.AccountID
	allow      []string // the projects that the account allows (V2)
	host       host
	facts      protocol.HostFacts

	signed      *formats.Application // the same for the whole request; nil: there is none
	application *formats.Version     // for its platform; nil: there is none
	unfit       string               // why it can have no work, for its owner
	acked       []string             // names of the finished jobs that the exchange settles
	untrusted   string               // an allowed project whose own programs the account has not agreed to
	wanted      int                  // attempts
}

// serveScheduler answers a scheduler request with a scheduler_reply, whatever becomes of it.
func (s *Server) serveScheduler(w http.ResponseWriter, r *http.Request) {
	err := s.Requests.AtLeader(w, r, maxRequest, func(body []byte) {
		x, err := s.schedule(r, body)
		if err != nil {
			x = s.refuse(err)
		}
		x.send(w)
	})
	if err != nil {
		s.refuse(err).send(w)
	}
}

func (s *Server) schedule(r *http.Request, body []byte) (*writer, error) {
	q, err := parseRequest(body)
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	c := &contact{request: q}
	if err := s.admit(r.Context(), c); err != nil {
		return nil, err
	}
	if err := s.identify(r, c); err != nil {
		return nil, err
	}
	done, err := s.turns.take(r.Context(), c.host.id)
	if err != nil {
		return nil, err
	}
	defer done()
	answer, err := s.exchange(r, c, s.translate(c))
	if err != nil {
		return nil, err
	}
	return s.reply(r.Context(), c, answer)
}

const oldestClient = 7 // the major version from which on clients know all that replies say

// admit finds the account of a request, and the application for its machine.
func (s *Server) admit(ctx context.Context, c *contact) error {
	if c.version[0] < oldestClient {
		return errOldClient
	}
	if moving(s.origin()) {
		return errMoving
	}
	err := s.authenticate(ctx, c)
	if err != nil {
		return err
	}
	var known, off bool
	var minClient string
	var trusted []string
	var crossProject state.BoincHash
	s.Node.View(func(st *state.State) {
		var b *state.BoincAccount
		if b, known = st.Boinc.ByKey(c.accountKey); known {
			c.account, c.allow, trusted, crossProject = b.Account, st.Boinc.Names(b.Allow), st.Boinc.Names(b.Trusted), b.CrossProject
		}
		off, minClient = st.Cluster().Policy.BoincOff, st.Cluster().MinClient
	})
	switch {
	case off:
		return errSwitchedOff
	case !known:
		return s.unknownKey(ctx, errAccountKey)
	}
	s.fit(c, minClient, trusted)
	return s.followCrossProject(ctx, c, crossProject)
}

// authenticate derives the account's public key from the full or weak key in a request.
func (s *Server) authenticate(ctx context.Context, c *contact) error {
	if secret, ok := ParseAuthenticator(c.authenticator); ok {
		digest := secret.Derive("memo", 0)
		key, ok := s.accountKeys.Get(digest)
		if !ok {
			key = protocol.PublicKey(secret.AccountKey())
			s.accountKeys.Put(digest, key, 1)
		}
		c.secret, c.accountKey = secret, key
		return nil
	}
	if !isWeakKey(c.authenticator) {
		return errAccountKey
	}
	account, ok := s.verifyWeakKey(c.authenticator)
	if !ok {
		return s.unknownKey(ctx, errWeakKey)
	}
	c.weak, c.accountKey, c.token = true, account, hostToken(c.crossProject)
	return nil
}

// unknownKey refuses a key only if this node still leads. A former leader may have missed a new account or password.
func (s *Server) unknownKey(ctx context.Context, refusal error) error {
	return cmp.Or(s.Node.Verify(ctx), refusal)
}

// Bytes of disk for the application and a job.
const (
	leastDisk = 512 << 20
	largeDisk = 4 << 30 // with a large module
)

// disk returns how many bytes the project may use. A client that does not say has enough.
func (c *contact) disk() float64 {
	return min(cmp.Or(c.diskFree, mostMemory), cmp.Or(c.diskForAProject, mostMemory), mostMemory)
}

func (c *contact) tooSmallForLarge() bool {
	return c.facts.Memory+applicationMemory < wasm.LargeMemory || c.disk() < largeDisk
}

// whyPassedBy corrects the scheduler's reason, which takes a small machine for an outdated one.
func (c *contact) whyPassedBy(r task.Reason) task.Reason {
	if r == task.ReasonOutdated && c.application != nil && c.application.Meter >= wasm.LargeMeter && c.tooSmallForLarge() {
		return task.ReasonLarge
	}
	return r
}

// fit chooses the programs for a machine, or says why it can have no work. It may still report.
func (s *Server) fit(c *contact, minClient string, trusted []string) {
	c.signed = s.application()
	platform := c.platforms[0]
	if c.signed != nil {
		c.application = c.signed.For(c.platforms...)
	}
	if c.application != nil {
		platform = c.application.Platform
	}
	c.facts = c.request.facts(platform)
	c.cpu.count = float64(c.facts.Cores)
	if published := s.publishedApplication(); published == c.signed && published != nil {
		c.chooseVersions(published, trusted)
	}
	var unusable string // why Sheaf's own program cannot be used
	switch {
	case c.application == nil:
		unusable = noApplication(platform)
	case protocol.Outdated(c.application.Sheaf, minClient):
		unusable = oldApplication
	case c.disk() < leastDisk:
		unusable = littleDisk
	}
	switch {
	case c.platforms[0] == formats.Anonymous:
		c.unfit = anonymousPlatform
	case unusable != "" && !c.runsApps():
		c.unfit = unusable
	case !c.knowsKey():
		c.unfit = otherCodeKey
	case unusable != "":
		c.application, c.allow = nil, nil
	}
}

func (c *contact) knowsKey() bool {
	_, _, known := c.signed.KeyFor(c.codeSignKey)
	return known
}

// followCrossProject takes over the id on which a person's clients have agreed across their projects.
func (s *Server) followCrossProject(ctx context.Context, c *contact, has state.BoincHash) error {
	if c.weak || c.crossProject == has || c.crossProject == (state.BoincHash{}) || c.request.host == 0 {
		return nil
	}
	var isToken bool // the client has just changed from the weak key to the full key
	s.Node.View(func(st *state.State) { _, _, isToken = st.HostByKey(hostToken(c.crossProject).hostKey()) })
	if isToken {
		return nil
	}
	if s.limits.crossProjects.take(c.accountKey) != nil {
		return nil // the client says it again
	}
	_, err := s.Node.Propose(ctx, &state.ChangeBoincAccount{Key: c.accountKey, CrossProject: c.crossProject})
	return err
}

// translate makes the exchange that a request stands for. It never allows native programs in general.
func (s *Server) translate(c *contact) *protocol.Exchange {
	x := &protocol.Exchange{Allow: c.allow, Facts: c.facts}
	s.Node.View(func(st *state.State) { x.Private = st.Version() >= 5 }) // older coordinators do not know the links to private files
	if c.application != nil {
		x.Meter = c.application.Meter
	}
	if x.Meter >= wasm.FolderTensorMeter {
		x.TensorRoom = uint64(max(c.disk()-leastDisk, 1))
	}
	if c.tooSmallForLarge() {
		x.Meter = min(x.Meter, task.SetupSupport)
	}
	for i := range c.finished {
		f := &c.finished[i]
		ids := AttemptsOf(f.name)
		if len(x.Reports)+len(ids) > protocol.MaxReports { // the client reports it again
			x.Held = append(x.Held, ids...)
			continue
		}
		x.Reports, c.acked = append(x.Reports, s.reportsOf(c, f, ids)...), append(c.acked, f.name)
	}
	for _, name := range c.held {
		x.Held = append(x.Held, AttemptsOf(name)...)
	}
	x.Held = x.Held[:min(len(x.Held), protocol.MaxHeld)]
	c.askForWork(x)
	return x
}

// reportsOf has a report for each attempt of a finished job that still waits for one. A job that uploaded its results
// has reported them with that.
func (s *Server) reportsOf(c *contact, f *finished, ids []task.AttemptID) (reports []protocol.Report) {
	brought := f.results()
	if f.exit == 0 {
		c.count(f, len(ids))
	}
	_, version, _ := parseName(f.name)
	s.Node.View(func(st *state.State) {
		for _, id := range ids {
			switch at := slices.IndexFunc(brought, func(r protocol.Report) bool { return r.Attempt == id }); {
			case at >= 0 && version == 0:
				reports = append(reports, brought[at])
			case !mayReport(st, c.host.id, id):
			case version != 0:
				reports = append(reports, f.appReport(st, id))
			default:
				reports = append(reports, f.failure(id))
			}
		}
	})
	return reports
}
