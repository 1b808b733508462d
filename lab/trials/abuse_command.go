package trials

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type benchAbuseCommand struct {
	Only        string  `help:"Run only one part: accounts or connections." placeholder:"PART"`
	Connections int     `help:"Number of connections to hold open that send nothing or only partial headers." default:"10000" range:"0 to 100000"`
	Slow        int     `help:"Number of connections per slow attack: headers, bodies or uploads sent a byte at a time, and unread responses." default:"200" range:"0 to 2000" unit:"of each kind"`
	Bad         float64 `help:"Total bad requests per second." default:"100"`
	Seconds     int     `help:"Seconds to measure in each phase: without attacks and under attack." default:"20" range:"1 to 600" unit:"s"`
	Rate        float64 `help:"Total exchanges per second from honest hosts." default:"100"`
	Hosts       int     `help:"Number of honest simulated hosts, each with its own account." default:"64" range:"2 to 1000" unit:"hosts"`
	Batch       int     `help:"Number of tasks that a host requests and reports per exchange." default:"8" range:"1 to 128" unit:"tasks per exchange"`
	Most        int     `help:"Connection limit for each coordinator (its --max-connections flag)." name:"max-connections" default:"8192" range:"16 to 1048576"`
	Dir         string  `help:"Directory for the coordinators' data. Default: the system's temporary directory." type:"path" placeholder:"DIR"`
}

// Help is printed below the flags.
func (*benchAbuseCommand) Help() string {
	return `Example:

    sheaf-lab bench abuse --connections 10000 --json
    sheaf-lab bench abuse --only accounts

First, new accounts abuse the cluster: they drop tasks, hoard them, return wrong results, submit large files and upload endlessly. Each case runs with and without these accounts, against the real coordinator code inside this process, using virtual time for tasks and a simulated slow disk for files. Waiting times for honest users may at most double.

The second part tests connections. Three local coordinator processes, with fsync on, serve honest hosts at a steady rate. In addition, 20 times a second, a new client connects and requests the member list. This is measured first without attacks and then under all these attacks at once. They come from this machine, so per-address limits do not help:

  connections, held open and reopened when closed: idle; partial headers; headers, bodies and uploads sent a byte at a time; a body that never arrives; unread responses; and idle or handshaking connections to the coordinators' peer port;
  requests: over every size limit, garbage with huge lengths, zstd bombs, blobs with the wrong digest, invalid signatures, unknown keys, untrusted clients on the peer port.

The attacker is a separate low-priority process, since a real attacker would use its own CPUs. It opens up to 2,500 connections a second until it has enough, then 1,000 a second, and sends bad requests at the rate given by --bad. Holding connections open costs it nothing.

The responses to each kind of attack are counted. Finally, every task assigned to an honest host is reported and accounted for. Exit code 1 if new accounts more than doubled a wait, an attack was accepted, something was lost, or a coordinator died. The slowdown caused by connection attacks is only reported, since it depends on this machine.`
}

// Run attacks.
func (c *benchAbuseCommand) Run(a *terminal.Terminal) error {
	return conduct(a, func(t *trial) {
		must(c.check())
		if c.Only != "connections" {
			abuseAccounts(t)
		}
		if c.Only != "accounts" {
			c.abuseConnections(t)
		}
	})
}

func (c *benchAbuseCommand) check() error {
	if !slices.Contains([]string{"", "accounts", "connections"}, c.Only) {
		return terminal.Usagef("--only %s: want accounts or connections", c.Only)
	}
	if c.Rate <= 0 || c.Rate > 1e5 || c.Bad < 0 || c.Bad > 1e4 {
		return terminal.Usagef("--rate %g --bad %g: want up to 100000 exchanges and 10000 bad requests a second", c.Rate, c.Bad)
	}
	// Beside the attack this program has its honest hosts' connections.
	if need := c.Connections + 8*c.Slow + c.Hosts + 256; c.Only != "accounts" && gate.Most(need+otherFilesOfBench) < need {
		return terminal.Usagef("--connections %d --slow %d need %d file descriptors, more than this process may open; raise the limit (ulimit -n), or ask for fewer connections", c.Connections, c.Slow, need)
	}
	return nil
}

// otherFilesOfBench is what gate.Most keeps for what is no connection.
const otherFilesOfBench = 1024
