// Package client is the agent that runs on a volunteer's machine: it enrols the machine, takes tasks, runs each in a
// sandbox of its own, and returns the results.
//
// Package plan decides what to do next, and the agent does it. It promises:
//   - V2: nothing runs that the owner's rules do not allow at that moment, and nothing whose program its
//     publisher did not sign.
//   - T1: before a task runs, its checksum is computed from what will run and compared with the coordinator's;
//     every input is verified.
//   - What was accepted or computed is in the journal before anybody hears of it, and survives a restart, a
//     kill -9 or a power cut. A request is repeated as the same bytes under the same number until it is
//     answered (R2).
//   - When Run returns, no task runs and no goroutine of it is left.
//
// Run's goroutine decides. It alone touches the queue and changes the journal. One more runs for each download, task
// and upload, and one for the request on its way; each ends by returning a function for Run to carry out.
//
// The data folder has the keys, the journal, a cache of programs and inputs, outputs that wait to be uploaded, states
// of tasks, and a lock. The agent writes nowhere else, and sends the cluster only what package protocol describes.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/task"
)

// ErrBadConfig is wrapped by refusals of a Config.
var ErrBadConfig = errors.New("invalid client configuration")

const maxName = 64 // bounds the public names, in bytes, as coordinators do

// Sandbox runs one program once (sandbox.Runner does).
type Sandbox interface {
	Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error)
}

// Config is what an Agent is made of. Dir, Sandbox, Random and Logger are required, and URLs at the first start.
type Config struct {
	Dir          string         // the data folder; made if it is missing
	URLs         []string       // coordinators; one is enough
	Cluster      task.ClusterID // theirs; zero: the journal's, or that of the first answer
	PlainHTTP    bool           // speak plain HTTP with coordinators beyond this machine, too
	LoopbackOnly bool           // speak with coordinators on this machine alone
	AccountKey   string         // file with the account's key; "": account.key in Dir
	AccountName  string         // public; "": made from the key
	HostName     string         // public; "": made from the key
	Version      string         // of this program
	Referee      string         // project of the account whose disputes this machine settles, instead of volunteering; "": none

	Rules plan.Rules                                          // until SetRules
	Sense func() plan.Machine                                 // the machine, asked before each decision; nil: its processors
	Feel  func(now time.Time, c *plan.Conditions) plan.Senses // what else it does, asked before each decision; nil: nothing is known
	Slept func() time.Duration                                // how long it has slept, as far as Go's clock does not show it; nil: that shows all
	Part  Part                                                // of the machine's cores, where several agents share them; nil: all
	Room  *Room                                               // the same for all agents on a machine; nil if this is the only one

	// Processors tells how the processors have spent their time. Tasks make room for other programs within half a
	// second; nil: they only have the lowest priority.
	Processors func() (usage.Machine, error)

	// Returns reports, when Run ends, whether the agent starts again at once; then it keeps its tasks. nil: it does
	// not.
	Returns func() bool

	// Succeeded is called on Run's goroutine when a task exits with 0, and may be nil. During the call, output returns
	// one of the task's outputs, or nil if that is missing or has more than most bytes. The caller must not modify it.
	Succeeded func(s Subject, output func(name string, most int64) []byte)

	// RunsNative reports whether the sandbox can run native programs. It is asked at each exchange while the owner allows
	// any, since consent may come at any time. If it is nil, the platform from Sense decides.
	RunsNative func() bool
	// RunsImages reports whether the sandbox can run container images. It is asked at each exchange, once native
	// programs are allowed; nil: it cannot.
	RunsImages func() bool
	// RunsImage2 reports whether that includes version 2 of images. If it is nil, RunsImages decides.
	RunsImage2 func() bool
	// DescribeImage decodes the manifest of a container image. RunsImages requires it.
	DescribeImage func(manifest []byte) (*imagedir.Image, error)
	// RunsLarge reports whether the machine can run large modules. If it is nil, the limits on disk and memory decide.
	RunsLarge func() bool
	// DiskSpace reports the bytes on a directory's disk. If it is nil, the operating system is asked.
	DiskSpace func(dir string) (free, total int64, err error)

	// Referrer and FoundIn apply if URLs come from another cluster's list (remote.Config).
	Referrer, FoundIn remote.Network
	// PartnersChanged is given the version of the cluster's partner list after the first reply, and whenever it changes.
	// It may be nil, and must not block.
	PartnersChanged func(version uint32)

	// Invitation, where it is not nil, is who this machine is, in place of the keys in Dir.
	Invitation *identity.Invitation

	// Farewell is for a machine that may end without a moment's notice. It is given the request to send then, each time
	// that this changes, from Run's goroutine; nil: nobody wants one.
	Farewell func(request []byte)

	Node   string      // the computer's name, of which only a keyed hash is sent; "" if unknown
	Batch  *Batch      // nil unless the host lasts for one allocation
	Shared SharedCache // downloads shared with other machines; may be nil
	Hub    string      // the address from which open models are fetched; "": none

	Checkpoint time.Duration // how often the state of a running task is kept, where it can be; 0: once a minute

	Sandbox   Sandbox
	Code      *sandbox.CodeCache // in Dir, within the owner's limit; nil: none
	Card      offload.Card       // Sandbox's, which the agent holds to the owner's limits; nil: none
	Transport http.RoundTripper  // nil: package remote's own
	Random    *rand.Rand         // spreads calls in time; nothing secret is made of it
	Logger    *slog.Logger
	Observe   func(Event) // told of each event, from Run's goroutine; it must not wait
	Trail     string      // file to which each confirmed report is added; "": none
}

// Validate refuses a configuration that cannot be meant, with a sentence for the person who made it.
func (c *Config) Validate() error {
	switch {
	case c.Dir == "":
		return fmt.Errorf("%w: no data directory specified", ErrBadConfig)
	case c.Sandbox == nil || c.Random == nil || c.Logger == nil:
		return fmt.Errorf("%w: a sandbox, a source of randomness and a logger are required", ErrBadConfig)
	case c.RunsImages != nil && c.DescribeImage == nil:
		return fmt.Errorf("%w: RunsImages requires DescribeImage", ErrBadConfig)
	case c.Checkpoint < 0:
		return fmt.Errorf("%w: negative checkpoint interval %s", ErrBadConfig, c.Checkpoint)
	}
	for _, name := range []string{c.AccountName, c.HostName} {
		if len(name) > maxName || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return fmt.Errorf("%w: the name %.80q (%d bytes) must be at most %d bytes of printable text", ErrBadConfig, name, len(name), maxName)
		}
	}
	if err := c.Rules.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrBadConfig, err)
	}
	if c.LoopbackOnly && (len(c.URLs) == 0 || slices.ContainsFunc(c.URLs, func(u string) bool { return !remote.IsLoopback(u) })) {
		return fmt.Errorf("%w: this client may only connect to coordinators on this machine; specify a loopback address", ErrBadConfig)
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.AccountKey = cmp.Or(c.AccountKey, filepath.Join(c.Dir, "account.key"))
	if c.Sense == nil {
		cores := runtime.NumCPU()
		c.Sense = func() plan.Machine { return plan.Machine{Cores: cores, Platform: sandbox.NativePlatform()} }
	}
	if c.Feel == nil {
		c.Feel = func(time.Time, *plan.Conditions) plan.Senses { return plan.Senses{} }
	}
	if c.Slept == nil {
		c.Slept = func() time.Duration { return 0 }
	}
	if c.Observe == nil {
		c.Observe = func(Event) {}
	}
	return c
}
