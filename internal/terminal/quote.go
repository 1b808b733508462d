package terminal

import (
	"runtime"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

var (
	plainPOSIXWord   = lazyregexp.New(`^[A-Za-z0-9_@%+=:,./-]+$`)
	plainWindowsWord = lazyregexp.New(`^[A-Za-z0-9_+=:./\\-][A-Za-z0-9_@~+=:./\\-]*$`)
	powerShellQuote  = lazyregexp.New(`['‘’‚‛]`) // PowerShell treats all of these as '
)

// ShellWord quotes an argument for this system's shell.
func ShellWord(s string) string {
	if runtime.GOOS == "windows" {
		return WindowsWord(s)
	}
	return POSIXWord(s)
}

// POSIXWord quotes an argument for sh, bash and zsh.
func POSIXWord(s string) string {
	if plainPOSIXWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(Printable(s), "'", `'\''`) + "'"
}

// WindowsWord quotes an argument for both PowerShell and the Command Prompt. Where no spelling suits both, it quotes
// for PowerShell.
func WindowsWord(s string) string {
	s = Printable(s)
	switch {
	case plainWindowsWord.MatchString(s):
		return s
	case !strings.ContainsAny(s, "$`\"“”„") && !strings.HasSuffix(s, `\`):
		return `"` + s + `"`
	}
	return "'" + powerShellQuote.ReplaceAllString(s, "$0$0") + "'"
}
