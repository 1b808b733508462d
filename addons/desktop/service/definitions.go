package service

import (
	"fmt"
	"strings"
)

// systemd returns the text of the unit file.
func (u *Unit) systemd() string {
	words := []string{`"` + strings.ReplaceAll(u.Program, "%", "%%") + `"`} // in the program's path, systemd allows no quotes and does not expand $
	for _, a := range u.Args {
		words = append(words, quoteForSystemd(a))
	}
	text, after, target := unitUser, "", "default.target"
	if u.System {
		text, after, target = unitSystem, "Wants=network-online.target\nAfter=network-online.target\n", "multi-user.target"
		words = append(words, "$SHEAF_FLAGS")
	}
	return fmt.Sprintf(unitHead+text+unitFoot, after, strings.Join(words, " "), target)
}

// quoteForSystemd escapes an argument so that systemd passes it on unchanged.
func quoteForSystemd(s string) string {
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
# Only the client gets SIGTERM. A task that caught it could pass off partial output as a result.
KillMode=mixed

# It divides its control group among its tasks, and all else comes before it. Older systems
# know no idle.
Delegate=yes
CPUWeight=1
CPUWeight=idle
IOWeight=1
OOMScoreAdjust=500
`

const unitUser = `
NoNewPrivileges=yes
UMask=0077
`

// unitSystem hardens the service, but permits what the sandbox needs to isolate tasks: namespaces, mounts, setting the
// host name, Landlock, seccomp, and executable memory for compiled code.
const unitSystem = `
# Who it is: a user that owns nothing but its folder.
User=` + systemUser + `
Group=` + systemUser + `
StateDirectory=` + Name + `
StateDirectoryMode=0700
UMask=0077
# What an administrator changed while it did not run is its own again.
ExecStartPre=+/bin/chown -Rh ` + systemUser + `: /var/lib/` + Name + `
# Further flags of sheaf client run may stand there: SHEAF_FLAGS=--join https://coordinator.example
Environment=SHEAF_FLAGS=
EnvironmentFile=-/etc/default/` + Name + `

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
SystemCallFilter=sethostname seccomp pidfd_getfd landlock_create_ruleset landlock_add_rule landlock_restrict_self
SystemCallErrorNumber=EPERM
`

const unitFoot = `
[Install]
WantedBy=%s
`

var escapeXML = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace

// launchd returns the text of the property list.
func (u *Unit) launchd(log string) string {
	var words strings.Builder
	for _, w := range append([]string{u.Program}, u.Args...) {
		fmt.Fprintf(&words, "\t\t<string>%s</string>\n", escapeXML(w))
	}
	return fmt.Sprintf(propertyList, Name, words.String(), escapeXML(log))
}

// propertyList asks for the process type Interactive, because launchd throttles the other types, and confines Background
// to the efficiency cores. Tasks lower their own priority.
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
	<string>Interactive</string>
	<key>StandardOutPath</key>
	<string>%[3]s</string>
	<key>StandardErrorPath</key>
	<string>%[3]s</string>
</dict>
</plist>
`
