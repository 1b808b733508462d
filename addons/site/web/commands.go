package web

import (
	"cmp"
	"net/netip"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Visitors paste the commands of a page into a shell, so each names this node in a way that works there.

const someURL = "URL" // stands in a command while a node that is joining does not know its address

// Pinned reports whether this node's certificate is one that machines do not trust by themselves.
func (t Top) Pinned() bool { return unpinned(t.URL) != t.URL }

// Unencrypted reports whether the page crossed a network in plain HTTP.
func (t Top) Unencrypted() bool {
	address, err := protocol.ParseAddress(t.URL)
	if err != nil || address.Encrypted() {
		return false
	}
	ip, _ := netip.ParseAddr(address.Hostname()) // a name is no loopback address
	return !ip.IsLoopback() && address.Hostname() != "localhost"
}

// Server is the flags by which a command of sheaf reaches this node.
func (t Top) Server() string { return "--server " + t.address() + t.plain() }

// Join is the command that starts a client for a project, or for "all".
func (t Top) Join(project string) string {
	return "sheaf client --join " + t.address() + " --allow " + terminal.POSIXWord(project) + t.plain()
}

// StartNative is the command that starts a client, and allows a project's native programs.
func (t Top) StartNative(project string) string { return "sheaf client --join " + t.native(project) }

// AddNative is the command that allows a project's native programs in an existing client. It names this cluster, since
// the client may know another project of the same name.
func (t Top) AddNative(project string) string { return "sheaf client join " + t.native(project) }

func (t Top) native(project string) string {
	return t.address() + " --allow-native " + terminal.POSIXWord(project) + t.plain()
}

func (t Top) address() string { return terminal.POSIXWord(cmp.Or(t.URL, someURL)) }

func (t Top) plain() string {
	if t.Unencrypted() {
		return " --plain-http"
	}
	return ""
}

// forCurl is this node as curl reaches it. pin is that of the key in its certificate.
func (t Top) forCurl(pin task.Digest) download.Server {
	address, err := protocol.ParseAddress(t.URL)
	if err != nil {
		return download.Server{Base: someURL}
	}
	if address.Pin.IsZero() {
		return download.Server{Base: address.Base}
	}
	return download.Server{Base: address.Base, Pin: cmp.Or(pin, address.Pin)} // behind a proxy, the address alone knows the certificate
}

// Listen is the command that prints the live values.
func (a API) Listen() string { return "curl --no-buffer " + a.forCurl(a.Pin).Curl(protocol.PathLive) }
