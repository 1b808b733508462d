package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/client/update"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type clientInstallCommand struct {
	Print bool `help:"Only show the service's definition."`
	clientCommand
}

func (c *clientInstallCommand) Run(a *app) error {
	u, err := c.unit()
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	if _, err := c.rules(); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	if err := errors.Join(c.checkJoin(), c.checkURLs()); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	if c.Print {
		if a.JSON {
			a.Print(map[string]any{"text": u.text()})
		} else {
			fmt.Fprint(a.Stdout, u.text())
		}
		return nil
	}
	path, err := u.path()
	if err != nil {
		return err
	}
	if _, err := os.Stat(path); err == nil {
		return fmt.Errorf("it is a service already, by %s; to change how it starts, take that back first: sheaf client uninstall", path)
	}
	if _, err := control.Ask(a.Context, c.Data, nil); !errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("a client runs with %s; end it first, and what it has goes on as the service", c.Data)
	}
	if err := u.manages(a.Context); err != nil {
		return err
	}
	made := &traces{}
	if err := c.prepare(a.Context, u, made); err != nil {
		return errors.Join(err, made.undo())
	}
	if err := errors.Join(made.keep(path), u.install(a.Context)); err != nil {
		return errors.Join(err, made.undo())
	}
	if err := untilAnswers(a.Context, c.Data); err != nil {
		return fmt.Errorf("the service was started, but the client does not answer (%w); why is in its log: %s. To take it back: %s", err, u.logs(), u.command("uninstall"))
	}
	a.Print(map[string]any{"service": serviceName, "path": path, "program": u.program, "data": c.Data, "logs": u.logs()})
	a.Say("The client now runs as a service. It starts %s, and restarts if it fails.", map[bool]string{true: "with the machine", false: "when you log in"}[u.system])
	a.Item("program", "%s", u.program)
	if path != "" {
		a.Item("service", "%s", path)
	}
	a.Item("data", "%s", c.Data)
	a.Item("log", "%s", u.logs())
	a.Item("status", "%s", u.command("status"))
	a.Item("undo", "%s", u.command("uninstall"))
	if runtime.GOOS == "linux" && !u.system {
		a.Say("To let it run even while you are logged out: loginctl enable-linger")
	}
	return nil
}

// unit is what the service manager is told. It settles where the data is.
func (c *clientInstallCommand) unit() (*clientUnit, error) {
	program, err := update.Running()
	if err != nil {
		return nil, err
	}
	u := &clientUnit{program: program.Path(), system: onWholeMachine(), log: serviceLog()}
	switch {
	case c.RefereeFor != "":
		return nil, errors.New("--referee-for: a referee is no service of this kind; start it by hand, or with a unit of your own")
	case u.system && c.Data != "":
		return nil, fmt.Errorf("--data: the client of the whole machine has its data in %s", serviceHome)
	case u.system:
		c.Data = filepath.Join(serviceHome, "client")
	case c.Data == "":
		c.Data = filepath.Join(dataHome(), "client")
	}
	if u.system && c.Account == accountFile() {
		c.Account = filepath.Join(serviceHome, "account.key")
	}
	if u.system && filepath.Dir(u.program) != "/usr/bin" { // there a package looks after it; elsewhere it updates itself, in its own folder
		u.program, u.from = filepath.Join(serviceHome, "bin", "sheaf"), u.program
	}
	u.args = c.serviceArgs(u.system)
	return u, nil
}

// checkURLs refuses addresses that no client could use. It speaks with nobody: the cluster may be down for now.
func (c *clientInstallCommand) checkURLs() error {
	if len(c.Join) == 0 {
		return nil
	}
	r, err := remote.Open(remote.Config{URLs: c.Join, PlainHTTP: c.PlainHTTP, Random: newRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fmt.Errorf("--join: %w", err)
	}
	r.Close()
	return nil
}

// onWholeMachine reports whether a service is for everybody here.
func onWholeMachine() bool { return runtime.GOOS == "linux" && os.Getuid() == 0 }

// serviceArgs are what must be said at each start. What may compute here, and how much, is not among it: that stands in
// the rules, and what their owner changes there must outlast a restart.
func (c *clientInstallCommand) serviceArgs(system bool) []string {
	account := c.Account
	if system {
		account = filepath.Join(serviceHome, "account.key")
	}
	args := []string{"client", "run", "--data", c.Data, "--account", account}
	for _, url := range c.Join {
		args = append(args, "--join", url)
	}
	if c.Name != "" {
		args = append(args, "--name", c.Name)
	}
	if c.Trail != "" {
		args = append(args, "--trail", c.Trail)
	}
	args = append(args, "--page", c.Page)
	if c.PlainHTTP {
		args = append(args, "--plain-http")
	}
	if c.Verbose {
		args = append(args, "--verbose")
	}
	return args
}

// prepare keeps the rules, and gives a client of the whole machine what is its own.
func (c *clientInstallCommand) prepare(ctx context.Context, u *clientUnit, made *traces) error {
	if err := errors.Join(made.keep(c.Data), made.keep(rulesPath(c.Data))); err != nil {
		return err
	}
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	here := thisMachine()
	r, err := c.ownRules(&here)
	if err == nil {
		err = rules.Save(rulesPath(c.Data), r, &here)
	}
	if err != nil || !u.system {
		return err
	}
	if own := filepath.Join(serviceHome, "account.key"); c.Account != own {
		key, err := os.ReadFile(c.Account)
		if err != nil {
			return fmt.Errorf("the account's key: %w", err)
		}
		if err := made.keep(own); err != nil {
			return err
		}
		if err := fsutil.WriteFileAtomic(own, key, 0o600); err != nil {
			return err
		}
	}
	if err := u.settle(ctx, made); err != nil {
		return err
	}
	return handOver(serviceHome)
}

// untilAnswers waits for a client that was just started.
func untilAnswers(ctx context.Context, data string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		_, err := control.Ask(ctx, data, nil)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// command is how the owner of the service steers it.
func (u *clientUnit) command(name string) string {
	switch {
	case !u.system:
		return "sheaf client " + name
	case name == "uninstall":
		return "sudo sheaf client uninstall"
	}
	return fmt.Sprintf("sudo sheaf client %s --data %s/client", name, serviceHome)
}

// notRunningText tells the owner of a stopped client what to do. A service that keeps failing says why in its log.
func notRunningText(data string) string {
	u := &clientUnit{system: data == filepath.Join(serviceHome, "client"), log: serviceLog()}
	path, _ := u.path() // without a path there is no service
	unit, _ := os.ReadFile(path)
	if u.system || strings.Contains(string(unit), data) {
		return "The client's service is not running: it was stopped, or it fails to start. See why with: " + u.logs()
	}
	return "It is not running. Start it with: sheaf client"
}

type clientUninstallCommand struct{}

func (*clientUninstallCommand) Run(a *app) error {
	u := &clientUnit{system: onWholeMachine(), log: serviceLog()}
	path, err := u.path()
	if err != nil {
		return err
	}
	if _, err := os.Stat(path); path != "" && err != nil {
		return fmt.Errorf("it is no service: there is no %s", path)
	}
	if err := u.uninstall(a.Context); err != nil {
		return err
	}
	data, account := filepath.Join(dataHome(), "client"), accountFile()
	if u.system {
		data, account = filepath.Join(serviceHome, "client"), filepath.Join(serviceHome, "account.key")
	}
	a.Print(map[string]any{"service": serviceName, "data": data, "account": account})
	a.Say("The client has ended, and the service is removed.")
	a.Say("Your account's key is still in %s, and the rest in %s, unless you named other places.", account, data)
	if !u.system {
		a.Say("To start it by hand: sheaf client")
	}
	return nil
}

// clientUnit is what a service manager must know to run a client.
type clientUnit struct {
	program string
	from    string   // where that is now; "": there already
	args    []string // of the program
	system  bool     // for the whole machine, as a user of its own; else for who installs it
	log     string   // file for what it says, where the service manager keeps no log
}

// Where a client of the whole machine is at home, and as whom.
const (
	serviceName = "sheaf-client"
	serviceUser = "sheaf"
	serviceHome = "/var/lib/sheaf-client"
)

// systemd writes the unit.
func (u *clientUnit) systemd() string {
	words := []string{`"` + strings.ReplaceAll(u.program, "%", "%%") + `"`} // systemd takes no quotes in it, and leaves $ alone
	for _, a := range u.args {
		words = append(words, unitWord(a))
	}
	text, after, target := unitOwn, "", "default.target"
	if u.system {
		text, after, target = unitSystem, "Wants=network-online.target\nAfter=network-online.target\n", "multi-user.target"
		words = append(words, "$SHEAF_FLAGS")
	}
	return fmt.Sprintf(unitHead+text+unitFoot, after, strings.Join(words, " "), target)
}

// unitWord writes a word so that systemd reads the same.
func unitWord(s string) string {
	s = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`, `$`, `$$`).Replace(s)
	if strings.ContainsAny(s, " \t'\"\\;") || s == "" {
		return `"` + s + `"`
	}
	return s
}

const unitHead = `# The client of a volunteer's machine. sheaf client install writes this, and
# sheaf client uninstall removes it.

[Unit]
Description=Sheaf, computing for science with what is idle
%sStartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=%s
# Who ends it, by sheaf client finish or a signal, wants it to stay so until the next start.
Restart=on-failure
RestartSec=10s
TimeoutStopSec=20s

# It divides its control group among its tasks, and all else comes before it. Older systems
# know no idle.
Delegate=yes
CPUWeight=1
CPUWeight=idle
IOWeight=1
OOMScoreAdjust=500
`

const unitOwn = `
NoNewPrivileges=yes
UMask=0077
`

// unitSystem leaves what programs in the sandbox need to be shut in: namespaces, mounts and a name of their own,
// Landlock, seccomp, and memory for code that was just compiled.
const unitSystem = `
# Who it is: a user that owns nothing but its folder.
User=` + serviceUser + `
Group=` + serviceUser + `
StateDirectory=` + serviceName + `
StateDirectoryMode=0700
UMask=0077
# What an administrator changed while it did not run is its own again.
ExecStartPre=+/bin/chown -Rh ` + serviceUser + `: /var/lib/` + serviceName + `
# Further flags of sheaf client run may stand there: SHEAF_FLAGS=--join https://coordinator.example
Environment=SHEAF_FLAGS=
EnvironmentFile=-/etc/default/` + serviceName + `

# What it may do: read the system, write its folder, speak TCP.
NoNewPrivileges=yes
CapabilityBoundingSet=
AmbientCapabilities=
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
DevicePolicy=closed
ProtectClock=yes
ProtectKernelModules=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
RestrictRealtime=yes
RestrictSUIDSGID=yes
RemoveIPC=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service @mount
# By these its tasks are shut in. For them it also needs namespaces, its own control groups, and
# memory that it writes and then executes. So these must stay away: RestrictNamespaces,
# ProtectHostname, ProtectControlGroups, PrivateUsers, LockPersonality, MemoryDenyWriteExecute.
# ProtectKernelTunables and ProtectKernelLogs hide parts of /proc, and then the kernel gives no
# /proc to a container image. A user without capabilities can use none of those parts anyway.
SystemCallFilter=sethostname seccomp landlock_create_ruleset landlock_add_rule landlock_restrict_self
SystemCallErrorNumber=EPERM
`

const unitFoot = `
[Install]
WantedBy=%s
`

// launchd writes the property list.
func (u *clientUnit) launchd() string {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	var words strings.Builder
	for _, w := range append([]string{u.program}, u.args...) {
		fmt.Fprintf(&words, "\t\t<string>%s</string>\n", escape(w))
	}
	return fmt.Sprintf(propertyList, serviceName, words.String(), escape(u.log))
}

const propertyList = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
	<key>Label</key>
	<string>%s</string>
	<key>ProgramArguments</key>
	<array>
%s	</array>
	<key>RunAtLoad</key>
	<true/>
	<key>KeepAlive</key>
	<dict>
		<key>SuccessfulExit</key>
		<false/>
	</dict>
	<key>ProcessType</key>
	<string>Background</string>
	<key>StandardOutPath</key>
	<string>%[3]s</string>
	<key>StandardErrorPath</key>
	<string>%[3]s</string>
</dict>
</plist>
`

// traces are what a command changes on the way. If it fails, they are undone.
type traces []func() error

// keep notes how a file or folder is now, before something is written there.
func (t *traces) keep(path string) error {
	b, err := os.ReadFile(path)
	switch info, statErr := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		first := path // that is not there; its folders are made, too
		for parent := filepath.Dir(first); parent != first; parent = filepath.Dir(first) {
			if _, err := os.Lstat(parent); err == nil {
				break
			}
			first = parent
		}
		*t = append(*t, func() error { return os.RemoveAll(first) })
	case statErr == nil && info.IsDir():
	case err != nil:
		return err
	default:
		*t = append(*t, func() error { return os.WriteFile(path, b, info.Mode().Perm()) })
	}
	return nil
}

// undo leaves everything as it was, the last change first.
func (t *traces) undo() error {
	var all error
	for _, back := range slices.Backward(*t) {
		all = errors.Join(all, back())
	}
	*t = nil
	return all
}
