package desktop

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type app = terminal.Terminal

// Command is the grammar of "sheaf client". R is RunCommand, or a command that extends it with further modes.
type Command[R any] struct {
	Run R `cmd:"" default:"withargs" help:"Let this machine compute for science. You can leave out the word run."`

	Status   statusCommand   `cmd:"" help:"Show what the client is doing, and why."`
	Top      topCommand      `cmd:"" help:"Watch the client live in this terminal."`
	Why      whyCommand      `cmd:"" help:"Explain why the client is working or waiting, and what would change that."`
	Tasks    tasksCommand    `cmd:"" help:"List the client's tasks, and why each is running or waiting."`
	Credit   creditCommand   `cmd:"" help:"Show the credit earned each day, and what the results contributed to."`
	Energy   energyCommand   `cmd:"" help:"Show how much electricity tasks used each day."`
	Projects projectsCommand `cmd:"" help:"List the cluster's projects, and which of them you allow."`
	Pause    pauseCommand    `cmd:"" help:"Pause all work immediately, for a set time or until you resume."`
	Resume   resumeCommand   `cmd:"" help:"Continue after a pause."`
	Finish   finishCommand   `cmd:"" help:"Finish the current tasks, then exit."`
	Allow    allowCommand    `cmd:"" help:"Allow projects to run here."`
	Deny     denyCommand     `cmd:"" help:"Stop allowing projects."`
	Preset   presetCommand   `cmd:"" help:"Choose a set of limits: quiet, standard or max."`
	Open     openCommand     `cmd:"" help:"Open the client's page in your browser."`
	Invite   inviteCommand   `cmd:"" help:"Print a link that lets a browser tab compute for your account."`
	Join     joinCommand     `cmd:"" help:"Compute for another cluster as well."`
	Browse   browseCommand   `cmd:"" help:"Look through a list of clusters, and join one."`
	Follow   followCommand   `cmd:"" help:"Follow a cluster that is closing or moving to its successor."`
	Clusters clustersCommand `cmd:"" help:"List the client's clusters, or change their shares."`
	Partners partnersCommand `cmd:"" help:"List your clusters' partners, or choose whether to compute for them."`
	Appear   appearCommand   `cmd:"" help:"Show your name, and team, on the public list of volunteers."`
	Hide     hideCommand     `cmd:"" help:"Remove your name from the public list."`
	Leave    leaveCommand    `cmd:"" help:"Stop volunteering permanently, or leave one cluster."`
	Doctor   doctorCommand   `cmd:"" help:"Find out what keeps this machine from working, and how to fix it."`
	Set      setCommand      `cmd:"" help:"Show or change resource limits and the conditions for running tasks."`
	Notices  noticesCommand  `cmd:"" help:"Turn desktop notifications on or off."`
	Update   updateCommand   `cmd:"" help:"Update to the newest version."`

	Start     startCommand     `cmd:"" help:"Start the client in the background."`
	Stop      stopCommand      `cmd:"" help:"Stop the client. Tasks with checkpoints continue at the next start; the work of others is lost."`
	Supervise superviseCommand `cmd:"" hidden:"" help:"Run a client, keep its log, and restart it if it fails."`
	Install   installCommand   `cmd:"" help:"Install the client as a service that starts automatically."`
	Uninstall uninstallCommand `cmd:"" help:"Remove the service. Your keys and data are kept."`
}

// Managed returns a context that is cancelled when "sheaf client stop" or a supervisor stops this process. Service
// managers send signals, which cancel ctx itself.
func Managed(ctx context.Context) context.Context {
	ctx = supervise.Obey(ctx)
	if onTrial() {
		return ctx // exiting during a trial would count against the new version
	}
	return control.Stoppable(ctx)
}

// DefaultData returns the data directory that commands use without --data.
func DefaultData() string { return chooseData(userdir.Client(), service.Home) }

// chooseData prefers the user's own client, and falls back to the system-wide service if only that exists.
func chooseData(own, serviceHome string) string {
	if !fsutil.Exists(own) && fsutil.Exists(serviceHome) {
		return filepath.Join(serviceHome, "client")
	}
	return own
}

// clientCommandPattern matches a command that a message suggests.
var clientCommandPattern = regexp.MustCompile(`sheaf client( [a-z]+)?( --data)?`)

// AimAt returns a function that adds --data to the client commands in a message, so that the user can copy them. It
// returns nil for the default data directory.
func AimAt(data string) func(text string) string {
	if data == "" || data == userdir.Client() {
		return nil
	}
	return func(text string) string {
		return clientCommandPattern.ReplaceAllStringFunc(text, func(command string) string {
			if strings.HasSuffix(command, " --data") || strings.HasSuffix(command, "install") { // there is only one service
				return command
			}
			return command + " --data " + terminal.ShellWord(data)
		})
	}
}

// badUsage marks an error as a mistake in the command line.
func badUsage(err error) error { return terminal.WithExit(err, terminal.ExitUsage) }

// checkDataDir rejects a coordinator's data directory.
func checkDataDir(dir string) error {
	return cli.CheckDataDir(dir, cli.CoordinatorMark, "a coordinator")
}
