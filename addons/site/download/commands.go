package download

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Path is where a coordinator serves its offer; a file's name follows.
const Path = "/download/"

// Server is a coordinator as curl reaches it.
type Server struct {
	Base string // its URL, without a slash at the end
	// Pin is the fingerprint of the key in its certificate; zero where machines trust that certificate, or there is none.
	// The cluster's fingerprint will not do: curl compares the server's own key, and no authority's.
	Pin task.Digest
}

// The commands that install a file. Their arguments are what follows curl's own, and the digest. A download gets its
// name only after the digest was right and, if it is a program for Unix, after it has run on this machine.
const (
	fetch     = `curl -fo sheaf.part %s && echo '%s  sheaf.part' | %s -c`
	onWindows = `$d = "$env:LOCALAPPDATA\Programs\Sheaf"; curl.exe --create-dirs -fo "$d\sheaf.part" %s; ` +
		`if ($? -and (Get-FileHash "$d\sheaf.part").Hash -eq '%s') { Move-Item -Force "$d\sheaf.part" "$d\sheaf.exe"; $env:Path = "$d;$env:Path" } ` +
		`else { throw 'Nothing was installed: the download failed, or its digest is wrong.' }`
	onDebian = `(cd "$(mktemp -d)" && curl -fo sheaf.deb %s && echo '%s  sheaf.deb' | sha256sum -c && sudo apt install ./sheaf.deb)`
)

// onUnix wraps a command that fetches sheaf.part. It extends PATH in this shell, and once in the login shell's startup file.
func onUnix(os, fetch string) string {
	const export = `export PATH="$HOME/.local/bin:$PATH"`
	bash := ".bashrc"
	if os == "darwin" { // where terminals start login shells
		bash = ".bash_profile"
	}
	return `(mkdir -p ~/.local/bin && cd ~/.local/bin && ` + fetch + ` && chmod +x sheaf.part && ./sheaf.part version && mv sheaf.part sheaf) && ` +
		export + ` && (p='` + export + `' f=~/.profile; case $SHELL in *zsh) f=${ZDOTDIR:-$HOME}/.zshrc;; *bash) [ -e ~/` + bash + ` ] && f=~/` + bash + `;; esac; ` +
		`grep -qsxF "$p" "$f" || printf '\n%s\n' "$p" >>"$f")`
}

func (s Server) fetch(f File) string {
	checker := "sha256sum"
	if f.OS == "darwin" {
		checker = "shasum -a 256"
	}
	return fmt.Sprintf(fetch, s.Curl(Path+f.Name), f.SHA256, checker)
}

// InstallOnMac is like Install, but lets the Mac choose between two programs, because its browser always claims to run on
// Intel. Under Rosetta so does uname, but not sysctl.
func (s Server) InstallOnMac(arm, intel File) string {
	return onUnix("darwin", fmt.Sprintf(`if [ "$(sysctl -n hw.optional.arm64 2>/dev/null)" = 1 ]; then %s; else %s; fi`, s.fetch(arm), s.fetch(intel)))
}

// Install is one line that fetches a file, checks its digest and installs it: for PowerShell on Windows, and for a POSIX
// shell elsewhere. It is empty for a tarball or an installer, which people open themselves.
func (s Server) Install(f File) string {
	switch {
	case f.Kind == Package:
		return fmt.Sprintf(onDebian, s.Curl(Path+f.Name), f.SHA256)
	case f.Kind != Program:
		return ""
	case f.OS == "windows":
		return fmt.Sprintf(onWindows, s.Curl(Path+f.Name), f.SHA256)
	}
	return onUnix(f.OS, s.fetch(f))
}

// Curl is the arguments that fetch a path. With --insecure curl asks for no authority, and still insists on the pin.
func (s Server) Curl(path string) string {
	url := "'" + strings.ReplaceAll(s.Base, "'", "%27") + path + "'" // both kinds of shell read this alike
	if s.Pin.IsZero() {
		return url
	}
	return "--insecure --pinnedpubkey 'sha256//" + base64.StdEncoding.EncodeToString(s.Pin[:]) + "' " + url
}
