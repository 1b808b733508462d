// Package operator implements the commands that run and administer a cluster: sheaf coordinator, sheaf mirror, sheaf
// operator and sheaf vouch.
package operator

import (
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type (
	app     = terminal.Terminal
	session = admin.Client
)

// Command is sheaf operator.
type Command struct {
	Members     membersCommand        `cmd:"" help:"Show the state of each coordinator."`
	Health      healthCommand         `cmd:"" help:"Check whether all coordinators are healthy."`
	Add         addCommand            `cmd:"" help:"Wait until a new coordinator can vote, or cancel a coordinator's removal."`
	Remove      removeCommand         `cmd:"" help:"Remove a coordinator permanently, after copying its data."`
	Transfer    transferCommand       `cmd:"" help:"Transfer leadership to another coordinator."`
	Profile     profileCommand        `cmd:"" help:"Show or set the cluster's name, institution, contact and logo."`
	News        newsCommand           `cmd:"" help:"List, post and remove the cluster's news."`
	Keys        keysCommand           `cmd:"" help:"List, add, remove and replace the keys of operators."`
	Publishers  publishersCommand     `cmd:"" help:"Show or choose who may publish programs and submit jobs."`
	Accounts    accountsCommand       `cmd:"" help:"List accounts."`
	Machines    machinesCommand       `cmd:"" help:"List volunteers' machines."`
	MinVersion  minVersionCommand     `cmd:"" help:"Show or set the oldest client version that gets work."`
	Sites       sitesCommand          `cmd:"" help:"List, trust and remove sites whose machines may confirm each other."`
	Ban         banCommand            `cmd:"" help:"Ban an account or a machine for a set time."`
	Unban       unbanCommand          `cmd:"" help:"Lift a ban."`
	Bans        bansCommand           `cmd:"" help:"List active bans."`
	Cancel      cancelCommand         `cmd:"" help:"Cancel any publisher's job."`
	Forget      forgetCommand         `cmd:"" help:"Delete any publisher's job results, after a grace period."`
	Usage       usageCommand          `cmd:"" help:"Show disk, compute and transfer usage by account and project."`
	Policy      policyCommand         `cmd:"" help:"Show or change how computing power is shared, and what it costs."`
	Partners    partnersCommand       `cmd:"" help:"List, add and remove the clusters that this one lends its volunteers to."`
	Successor   successorCommand      `cmd:"" help:"Announce that this cluster is closing or moving, and where volunteers can go."`
	Admit       admitCommand          `cmd:"" help:"Put a project into a class: newcomer, education, civic or open."`
	Mirror      announceMirrorCommand `cmd:"" help:"Announce a mirror, or remove one."`
	Python      pythonCommand         `cmd:"" help:"Publish the Python runtime, for publishers who do not have it."`
	BOINC       boincCommand          `cmd:"" help:"Serve BOINC clients, and sign the program that they run." name:"boinc"`
	Certificate certificateCommand    `cmd:"" help:"Install, renew, show or remove a coordinator's public certificate."`
	Backup      backupCommand         `cmd:"" help:"Back up a running cluster."`
	Fsck        fsckCommand           `cmd:"" help:"Check a backup, or the data directory of a stopped node."`
	Restore     restoreCommand        `cmd:"" help:"Create the first node of a new cluster from a backup."`
	Token       tokenCommand          `cmd:"" help:"Create a join token for one new coordinator."`
	Keygen      keygenCommand         `cmd:"" help:"Create keys in advance, for Kubernetes and similar systems."`
	Init        initCommand           `cmd:"" help:"Create the cluster that coordinators started with --peers are waiting for."`
	Storage     storageCommand        `cmd:"" help:"Show the coordinators' disk usage."`
	Task        taskCommand           `cmd:"" help:"Show what each machine returned for a task, and where results differ."`
}

// operatorFlags say which cluster to administer, and with which key.
type operatorFlags struct{ cli.ServerFlags }

// operator connects to the cluster with an operator key. It never creates a key, because a new key would have no role.
func (f *operatorFlags) operator(a *app) (*session, error) {
	s, err := f.reader(a)
	if err == nil && s.Key == nil {
		return nil, fmt.Errorf("there is no key in %s; specify an operator key with --account or SHEAF_ACCOUNT. The initial key is operator.key in the data directory of the cluster's first node", f.Account)
	}
	return s, err
}

// ProvideSession is called by kong for commands whose Run method takes a session. Commands that must check their flags
// before they connect call operator themselves.
func (f *operatorFlags) ProvideSession(a *app) (*session, error) { return f.operator(a) }

// upgradedOperator is like operator, but requires cluster version 3. A new cluster needs a moment to reach that
// version.
func (f *operatorFlags) upgradedOperator(a *app) (*session, error) {
	s, err := f.operator(a)
	if err != nil {
		return nil, err
	}
	_, err = s.AwaitCluster(a.Context, func(v protocol.ClusterView) error {
		if v.Version < 3 {
			return errors.New("some coordinators are too old for this command; upgrade all of them first (see their versions with: sheaf operator members)")
		}
		return nil
	})
	return s, err
}

// reader connects to the cluster for a command that needs no key.
func (f *operatorFlags) reader(a *app) (*session, error) {
	s, err := f.Reader(a)
	if err != nil {
		return nil, err
	}
	return admin.New(s.Account), nil
}

func alreadyOrNow(done *protocol.Done) string {
	if done.Existed {
		return "already"
	}
	return "now"
}

func secondsSince(began time.Time) float64 { return terminal.Round(time.Since(began).Seconds(), 2) }
