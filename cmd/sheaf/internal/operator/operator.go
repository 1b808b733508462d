// Package operator implements the commands that run and administer a cluster: sheaf coordinator, sheaf operator and
// sheaf vouch. It also mounts the subcommands that add-ons contribute to sheaf operator.
package operator

import (
	"github.com/sheafgrid/sheaf/addons/backup"
	"github.com/sheafgrid/sheaf/addons/boinc"
	"github.com/sheafgrid/sheaf/addons/certificates"
	"github.com/sheafgrid/sheaf/addons/commons"
	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/addons/monitoring"
	"github.com/sheafgrid/sheaf/addons/python"
	"github.com/sheafgrid/sheaf/addons/site/profiles"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type (
	app     = terminal.Terminal
	session = admin.Client
)

// Command is sheaf operator.
type Command struct {
	Members     membersCommand           `cmd:"" help:"Show the state of each coordinator."`
	Health      healthCommand            `cmd:"" help:"Check whether all coordinators are healthy."`
	Add         addCommand               `cmd:"" help:"Wait until a new coordinator can vote, or cancel a coordinator's removal."`
	Remove      removeCommand            `cmd:"" help:"Remove a coordinator permanently, after copying its data."`
	Transfer    transferCommand          `cmd:"" help:"Transfer leadership to another coordinator."`
	Profile     profiles.ClusterCommand  `cmd:"" help:"Show or set the cluster's name, institution, contact, logo and legal links."`
	News        profiles.NewsCommand     `cmd:"" help:"List, post and remove the cluster's news."`
	Keys        keysCommand              `cmd:"" help:"List, add, remove and replace the keys of operators."`
	Publishers  publishersCommand        `cmd:"" help:"Show or choose who may publish programs and submit jobs."`
	Access      accessCommand            `cmd:"" help:"Show or choose whether the cluster is public or for members only, or confirm who has access after a restore."`
	Invite      inviteCommand            `cmd:"" help:"Make a link with which one person becomes a member, or approve an account."`
	Withdraw    withdrawCommand          `cmd:"" help:"End a membership, or cancel an invitation."`
	Accounts    accountsCommand          `cmd:"" help:"List accounts."`
	Machines    machinesCommand          `cmd:"" help:"List volunteers' machines."`
	MinVersion  minVersionCommand        `cmd:"" help:"Show or set the oldest client version that gets work."`
	Sites       commons.SitesCommand     `cmd:"" help:"List, trust and remove sites whose machines may confirm each other."`
	Ban         banCommand               `cmd:"" help:"Ban an account or a machine for a set time."`
	Unban       unbanCommand             `cmd:"" help:"Lift a ban."`
	Bans        bansCommand              `cmd:"" help:"List active bans."`
	Cancel      cancelCommand            `cmd:"" help:"Cancel any publisher's job."`
	Forget      forgetCommand            `cmd:"" help:"Delete any publisher's job results, after a grace period."`
	Usage       monitoring.UsageCommand  `cmd:"" help:"Show disk, compute and transfer usage by account and project."`
	Policy      commons.PolicyCommand    `cmd:"" help:"Show or change how computing power is shared, and what it costs."`
	Partners    commons.PartnersCommand  `cmd:"" help:"List, add and remove the clusters that this one lends its volunteers to."`
	Successor   commons.SuccessorCommand `cmd:"" help:"Announce that this cluster is closing or moving, and where volunteers can go."`
	Admit       commons.AdmitCommand     `cmd:"" help:"Put a project into a class: newcomer, education, civic or open."`
	Mirror      mirror.AnnounceCommand   `cmd:"" help:"Announce a mirror, or remove one."`
	Python      python.PublishCommand    `cmd:"" help:"Publish the Python runtime, for publishers who do not have it."`
	BOINC       boinc.OperatorCommand    `cmd:"" help:"Serve BOINC clients, and sign the program that they run." name:"boinc"`
	Certificate certificates.Command     `cmd:"" help:"Install, renew, show or remove a coordinator's public certificate."`
	Backup      backup.Command           `cmd:"" help:"Back up a running cluster."`
	Fsck        backup.FsckCommand       `cmd:"" help:"Check a backup, or the data directory of a stopped node."`
	Repair      backup.RepairCommand     `cmd:"" help:"Put back lost files, from good copies or by computing them again."`
	Restore     backup.RestoreCommand    `cmd:"" help:"Create the first node of a new cluster from a backup or a surviving node."`
	Token       tokenCommand             `cmd:"" help:"Create a join token for one new coordinator."`
	Keygen      keygenCommand            `cmd:"" help:"Create keys in advance, for Kubernetes and similar systems."`
	Init        initCommand              `cmd:"" help:"Create the cluster that coordinators started with --peers are waiting for."`
	Storage     storageCommand           `cmd:"" help:"Show the coordinators' disk usage, or free up space."`
	Task        taskCommand              `cmd:"" help:"Show what each machine returned for a task, and where results differ."`
}
