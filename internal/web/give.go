package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/download"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Give tells a visitor how to install sheaf and to volunteer.
type Give struct {
	Top
	Tab       Tab
	Projects  []Project
	Offer     download.Catalog
	Pin       task.Digest // of the key in this node's certificate; zero if it needs none
	UserAgent string      // of the visitor's browser
	BOINC     bool        // its clients can attach
}

// Tab is the offer to compute in the visitor's tab.
type Tab struct {
	Version  string // of its files
	Projects []Project
	Chosen   string // the project that the visitor's link names; "": none
}

// Unknown reports whether the link names a project that is not among these.
func (t Tab) Unknown() bool {
	return t.Chosen != "" && !slices.ContainsFunc(t.Projects, func(p Project) bool { return p.Name == t.Chosen })
}

// Offered is a file as the page shows it.
type Offered struct {
	download.File
	Title   string // whom it is for
	Bytes   string
	Command string // that installs it; "": none does
	Yours   bool   // it is the best guess for the visitor's machine
}

var (
	systemNames = map[string]string{"linux": "Linux", "darwin": "macOS", "windows": "Windows"}
	archNames   = map[string]string{"amd64": "Intel or AMD", "arm64": "ARM"}
)

// visitor guesses a browser's system; "" for a phone and for what does not say. Browsers often claim Intel on ARM.
func visitor(userAgent string) (os, arch string) {
	arch = "amd64"
	if strings.Contains(userAgent, "aarch64") {
		arch = "arm64"
	}
	switch {
	case strings.Contains(userAgent, "Android"), strings.Contains(userAgent, "Mobile"):
		return "", ""
	case strings.Contains(userAgent, "Windows"):
		return "windows", arch
	case strings.Contains(userAgent, "Macintosh"):
		return "darwin", "arm64" // all of them claim Intel, and few are
	case strings.Contains(userAgent, "Linux"), strings.Contains(userAgent, "CrOS"):
		return "linux", arch
	}
	return "", ""
}

// Downloads are the files on offer: the visitor's program first, then other programs, packages and tarballs.
func (g Give) Downloads() (all []Offered) {
	if g.URL == "" {
		return nil
	}
	server := g.forCurl(g.Pin)
	os, arch := visitor(g.UserAgent)
	for _, f := range g.Offer.Files {
		system := cmp.Or(systemNames[f.OS], f.OS)
		if f.Kind == download.Package {
			system = "Debian and Ubuntu"
		}
		all = append(all, Offered{
			File: f, Title: system + " on " + cmp.Or(archNames[f.Arch], f.Arch), Bytes: quantity.BytesText(f.Size),
			Command: server.Install(f), Yours: f.Kind == download.Program && f.OS == os && f.Arch == arch,
		})
	}
	slices.SortStableFunc(all, func(a, b Offered) int { return cmp.Or(a.rank()-b.rank(), strings.Compare(a.Title, b.Title)) })
	return all
}

func (o Offered) rank() int {
	if o.Yours {
		return -1
	}
	return slices.Index([]download.Kind{download.Program, download.Package, download.Tarball}, o.Kind)
}

// Lacks names the visitor's system if nothing is offered for it.
func (g Give) Lacks() string {
	os, arch := visitor(g.UserAgent)
	name, sure := systemNames[os], os == "linux" && arch == "arm64" // no browser claims that falsely
	if slices.ContainsFunc(g.Offer.Files, func(f download.File) bool { return f.OS == os && (f.Arch == arch || !sure) }) {
		return ""
	}
	if sure {
		name += " on " + archNames[arch]
	}
	return name
}
