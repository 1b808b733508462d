package client

import (
	"cmp"
	"context"
	"crypto/ed25519"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrInUse is wrapped where another agent works in the data folder.
var ErrInUse = errors.New("data directory is in use")

// Agent is a volunteer's machine at work. Open makes it, Run works, Close gives its data folder back.
type Agent struct {
	cfg     Config
	who     identity.Invitation
	journal *journal.Journal
	stored  journal.State // as Open found it
	remote  *remote.Remote
	cache   *cache
	outputs *outputs
	saved   *checkpoints
	states  *states
	trail   *trail
	room    *Room
	unlock  func() error
	began   atomic.Bool
	kept    int // see Kept

	downloader *remote.Downloader // of public blobs, over remote

	downloadedBytes, sharedBytes atomic.Int64 // of files that came from the downloader, and from Config.Shared

	accountKey ed25519.PrivateKey     // nil if the machine was invited
	callWanted atomic.Bool            // see callSoon
	referral   atomic.Pointer[[]byte] // see Refer

	mu       sync.Mutex
	rules    plan.Rules
	revision uint64 // how often they were set
	status   Status
	sleeping sleeping
	changed  chan struct{} // holds one token when it must decide anew
}

// Open takes the data folder, and makes keys and journal where they are missing. It connects to nobody. Close ends it.
func Open(cfg Config) (a *Agent, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	a = &Agent{cfg: cfg, rules: cfg.Rules, changed: make(chan struct{}, 1), room: roomOf(&cfg)}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close())
			a = nil
		}
	}()
	if err := fsutil.MkdirAllSync(cfg.Dir, 0o700); err != nil {
		return a, fmt.Errorf("data directory: %w", err)
	}
	if a.unlock, err = fsutil.Lock(filepath.Join(cfg.Dir, "lock")); err != nil {
		if errors.Is(err, fsutil.ErrLocked) {
			err = fmt.Errorf("%w: %w; two clients cannot share a data directory: stop the other client, or use a different directory", ErrInUse, err)
		}
		return a, err
	}
	for _, open := range []func() error{a.checkFolder, a.openKeys, a.openJournal, a.openRemote, a.openFiles} {
		if err = open(); err != nil {
			return a, err
		}
	}
	return a, nil
}

// ownFolders are those in which an agent removes what it does not know.
var ownFolders = []string{"cache", "outputs", "checkpoints", "states", "code"}

// checkFolder refuses a folder that no agent has used but where somebody keeps files that an agent would remove.
func (a *Agent) checkFolder() error {
	if a.cfg.Invitation != nil {
		return nil // it leaves no key by which its folder would be known
	}
	if _, err := os.Stat(filepath.Join(a.cfg.Dir, "host.key")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range ownFolders {
		dir := filepath.Join(a.cfg.Dir, name)
		if files, err := os.ReadDir(dir); err == nil && len(files) > 0 {
			return fmt.Errorf("%w: %s is not empty, and no client has used %s before; give the client its own directory", ErrBadConfig, dir, a.cfg.Dir)
		}
	}
	return nil
}

func (a *Agent) openKeys() error {
	if a.cfg.Invitation != nil {
		a.who = *a.cfg.Invitation
	} else {
		account, _, err := identity.LoadOrCreate(a.cfg.AccountKey, identity.Account, cryptorand.Reader)
		if err != nil {
			return err
		}
		host, _, err := identity.LoadOrCreate(filepath.Join(a.cfg.Dir, "host.key"), identity.Host, cryptorand.Reader)
		if err != nil {
			return err
		}
		a.who, a.accountKey = identity.Invite(account, host), account
	}
	host := protocol.PublicKey(a.who.Host)
	a.cfg.AccountName = cmp.Or(a.cfg.AccountName, identity.Name(a.who.Account))
	a.cfg.HostName = cmp.Or(a.cfg.HostName, identity.Name(host))
	a.status = Status{Account: a.cfg.AccountName, Host: a.cfg.HostName, HostKey: host, AccountKey: a.who.Account, CanAppear: a.accountKey != nil}
	return nil
}

func (a *Agent) openJournal() (err error) {
	if a.journal, err = journal.Open(filepath.Join(a.cfg.Dir, "journal.db")); err != nil {
		return err
	}
	if a.stored, err = a.journal.State(); err != nil {
		return err
	}
	a.kept = len(a.stored.Held)
	if a.stored.Owner == nil {
		return nil
	}
	a.status.Cluster = a.stored.Owner.Cluster
	return a.journal.SetOwner(a.owner(a.stored.Owner.Cluster))
}

func (a *Agent) owner(cluster task.ClusterID) journal.Owner {
	return journal.Owner{Cluster: cluster, Host: protocol.PublicKey(a.who.Host), Account: a.who.Account, Referee: a.cfg.Referee}
}

func (a *Agent) openRemote() (err error) {
	c := remote.Config{
		URLs: a.cfg.URLs, Members: a.stored.Members, PlainHTTP: a.cfg.PlainHTTP, LoopbackOnly: a.cfg.LoopbackOnly,
		Random: rand.New(rand.NewPCG(a.cfg.Random.Uint64(), a.cfg.Random.Uint64())), Transport: a.cfg.Transport, Logger: a.cfg.Logger,
		Cluster: a.cfg.Cluster, Fingerprint: a.stored.Fingerprint, Referrer: a.cfg.Referrer, FoundIn: a.cfg.FoundIn,
	}
	if err := a.applyChoice(&c); err != nil {
		return err
	}
	if a.stored.Owner != nil {
		c.Cluster = a.stored.Owner.Cluster
	}
	if len(c.URLs) == 0 {
		c.URLs = URLs(a.stored.Members)
	}
	if len(c.URLs) == 0 {
		return fmt.Errorf("%w: no coordinator is configured; specify one with --join URL", ErrBadConfig)
	}
	if a.remote, err = remote.Open(c); err != nil {
		return err
	}
	a.remote.SetReader(a.who.Host)
	a.downloader = remote.NewDownloader(a.remote)
	return nil
}

// applyChoice adds the cluster that the owner chose during setup. If other addresses were given, it forgets the choice,
// whose fingerprint may no longer deserve trust.
func (a *Agent) applyChoice(c *remote.Config) error {
	choice := a.stored.Choice
	switch {
	case choice.URL == "":
		return nil
	case len(c.URLs) == 0:
		c.URLs = []string{choice.URL}
	case !slices.Contains(c.URLs, choice.URL):
		return a.journal.SetChoice(journal.Choice{})
	}
	c.Cluster = cmp.Or(c.Cluster, choice.Cluster)
	if strings.HasPrefix(choice.URL, "http://") && !remote.IsLoopback(choice.URL) {
		c.PlainHTTP = true // choosing such an address required --plain-http
	}
	return nil
}

// Addresses returns every address that the agent has for its cluster, starting with those that the owner gave.
func (a *Agent) Addresses() []string { return a.remote.Addresses() }

// URLs returns the addresses of a cluster's coordinators.
func URLs(members []protocol.Member) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.URL)
	}
	return urls
}

func (a *Agent) openFiles() (err error) {
	room := shareOut(&a.cfg.Rules)
	a.cfg.Code.Resize(room.code)
	if a.cache, err = openCache(filepath.Join(a.cfg.Dir, "cache"), room.cache); err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	if a.outputs, err = openOutputs(filepath.Join(a.cfg.Dir, "outputs"), a.cache); err != nil {
		return fmt.Errorf("outputs: %w", err)
	}
	if a.saved, err = openCheckpoints(filepath.Join(a.cfg.Dir, "checkpoints"), room.saved, a.cfg.Checkpoint); err != nil {
		return fmt.Errorf("checkpoints: %w", err)
	}
	var held, running []task.AttemptID
	for _, h := range a.stored.Held {
		held = append(held, h.Attempt.ID)
		if h.Result != nil {
			a.outputs.keep(onDisk(&h.Result.Report))
		} else {
			running = append(running, h.Attempt.ID)
		}
	}
	if a.states, err = openStates(filepath.Join(a.cfg.Dir, "states"), room.states, held); err != nil {
		return fmt.Errorf("states: %w", err)
	}
	if err := a.saved.sweep(running); err != nil {
		return fmt.Errorf("checkpoints: %w", err)
	}
	if err := a.outputs.sweep(); err != nil {
		return fmt.Errorf("outputs: %w", err)
	}
	a.trail, err = openTrail(a.cfg.Trail, a.stored.Reported())
	return err
}

// Close gives the data folder back. Run must have returned.
func (a *Agent) Close() error {
	if a.remote != nil {
		a.remote.Close()
	}
	if a.cache != nil {
		a.cache.removing.Wait()
	}
	errs := []error{a.trail.Close()}
	if a.journal != nil {
		errs = append(errs, a.journal.Close())
	}
	if a.unlock != nil {
		errs = append(errs, a.unlock())
	}
	return errors.Join(errs...)
}

type shares struct {
	cache  int64 // programs, inputs, and outputs that wait to be sent
	saved  int64 // states of running tasks
	states int64 // states that tasks went through, for disputes
	code   int64 // machine code of programs
}

const mostCode = 512 << 20 // room for the machine code of a few builds of Python, and of hundreds of programs in C

// shareOut divides the owner's limit. One part of 13 is for the journal, the diary and other small files.
func shareOut(r *plan.Rules) shares {
	part := int64(r.Room() / 13)
	s := shares{saved: 2 * part, states: part, code: min(part, mostCode)}
	s.cache = 12*part - s.saved - s.states - s.code
	return s
}

// Rules are the owner's rules.
func (a *Agent) Rules() plan.Rules {
	rules, _ := a.current()
	return rules
}

func (a *Agent) current() (rules plan.Rules, revision uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rules, a.revision
}

// SetRules changes the owner's rules. Once they hold, Status has their revision, or a later one.
func (a *Agent) SetRules(rules plan.Rules) (revision uint64, err error) {
	if err := rules.Validate(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrBadConfig, err)
	}
	a.mu.Lock()
	a.rules = rules
	a.revision++
	revision = a.revision
	a.mu.Unlock()
	room := shareOut(&rules)
	a.cache.resize(room.cache)
	a.saved.resize(room.saved)
	a.states.resize(room.states)
	a.cfg.Code.Resize(room.code)
	a.nudge()
	return revision, nil
}

// nudge has Run decide again, at once.
func (a *Agent) nudge() {
	select {
	case a.changed <- struct{}{}:
	default: // a token is there already
	}
}

// Run works until ctx ends, which is no error, or until the rules say Finishing and nothing is left. At the end it
// delivers results and offers its tasks to others, for some seconds; the rest goes on at the next start. It may be
// called once.
func (a *Agent) Run(ctx context.Context) error {
	if a.began.Swap(true) {
		return errors.New("this agent has already been run; open a new one")
	}
	r := newRun(a)
	defer func() { a.kept = len(r.queue) }()
	return r.loop(ctx)
}

// Kept returns how many tasks remain for the next start. It must not be called during Run.
func (a *Agent) Kept() int { return a.kept }

// Read reads public JSON of at most 1 MiB from a coordinator. It may be called from any goroutine until Close.
func (a *Agent) Read(ctx context.Context, path string, into any) error {
	return a.remote.GetSmallJSON(ctx, path, into)
}

// ErrCopied is wrapped where another machine works with a copy of the data folder. StartAnew mends it.
var ErrCopied = errors.New("another client is using a copy of the data directory")

// overtake goes on where somebody has used the numbers of this session (R2): this machine, before its folder was
// restored from a backup, or another one with a copy of it. Numbers above the present time are free. Only a copy needs
// this twice.
func (r *run) overtake(no *protocol.Error) error {
	if r.link.overtook {
		return fmt.Errorf("%w %s; stop that client, or start this one with a new data directory (%w)", ErrCopied, r.cfg.Dir, no)
	}
	last := max(r.link.Session.Last, uint64(time.Now().UnixMilli()))
	if err := r.journal.Overtake(last); err != nil {
		return err
	}
	r.link.overtook, r.link.Session.Last, r.link.Request = true, last, nil
	r.unsend()
	r.cfg.Logger.Warn("the data directory was copied or restored from a backup; continuing", "folder", r.cfg.Dir)
	r.again(no)
	return nil
}

// StartAnew makes a copied data folder that of a new machine, with a new key and no tasks.
func StartAnew(dir string) error {
	j, err := journal.Open(filepath.Join(dir, "journal.db"))
	if err != nil {
		return err
	}
	if err := errors.Join(j.Disown(), j.Close()); err != nil {
		return err
	}
	unused := filepath.Join(dir, "host.key.new")
	if _, _, err := identity.LoadOrCreate(unused, identity.Host, cryptorand.Reader); err != nil {
		return err
	}
	if err := fsutil.Rename(unused, filepath.Join(dir, "host.key")); err != nil {
		return err
	}
	return fsutil.SyncDir(dir)
}

// Interruptible reports whether no task loses more than so much work if the agent ends now.
func (a *Agent) Interruptible(most time.Duration) bool {
	for _, t := range a.Status().Tasks {
		if (t.Stage == plan.StageRunning || t.Stage == plan.StageHeld) && t.CPU > most && !a.saved.has(t.Attempt) {
			return false
		}
	}
	return true
}
