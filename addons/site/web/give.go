package web

import (
	"cmp"
	"html/template"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Give tells a visitor how to install sheaf and to volunteer.
type Give struct {
	Top
	Tab         Tab
	Projects    []Project
	Offer       download.Catalog
	Pin         task.Digest // of the key in this node's certificate; zero if it needs none
	UserAgent   string      // of the visitor's browser
	BOINC       bool        // its clients can attach
	Unsandboxed []string    // the projects whose own programs they may run
	MovedURL    string      // the address that they use, if a BOINC project has moved here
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
	macNames    = map[string]string{"amd64": "Intel", "arm64": "Apple silicon"}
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
	arm, hasARM := g.find(download.Program, "darwin", "arm64")
	intel, hasIntel := g.find(download.Program, "darwin", "amd64")
	_, hasInstaller := g.find(download.Installer, "windows", "amd64")
	for _, f := range g.Offer.Files {
		o := Offered{File: f, Title: systemOf(f), Bytes: quantity.BytesText(f.Size), Command: server.Install(f)}
		switch {
		case hasIntel && f == arm:
			o.Title, o.Command = systemNames[f.OS], server.InstallOnMac(arm, intel)
		case hasARM && f == intel, hasInstaller && f.OS == "windows":
			o.Command = ""
		}
		o.Yours = f.OS == os && (f.Kind == download.Installer || f.Kind == download.Program && o.Command != "" && f.Arch == arch)
		all = append(all, o)
	}
	slices.SortStableFunc(all, func(a, b Offered) int { return cmp.Or(a.rank()-b.rank(), strings.Compare(a.Title, b.Title)) })
	return all
}

func (g Give) find(kind download.Kind, os, arch string) (download.File, bool) {
	for _, f := range g.Offer.Files {
		if f.Kind == kind && f.OS == os && f.Arch == arch {
			return f, true
		}
	}
	return download.File{}, false
}

// systemOf names the machines that a file is for.
func systemOf(f download.File) string {
	system, processor := cmp.Or(systemNames[f.OS], f.OS), cmp.Or(archNames[f.Arch], f.Arch)
	switch {
	case f.Kind == download.Package:
		system = "Debian and Ubuntu"
	case f.OS == "darwin":
		processor = cmp.Or(macNames[f.Arch], f.Arch)
	}
	return system + " on " + processor
}

// Installer returns the installer for Windows, or nil if none is offered.
func (g Give) Installer() *Offered {
	for _, o := range g.Downloads() {
		if o.Kind == download.Installer {
			return &o
		}
	}
	return nil
}

// Project returns the project that the visitor's link names, if the cluster has it.
func (g Give) Project() string {
	if g.Tab.Unknown() {
		return ""
	}
	return g.Tab.Chosen
}

// JoinLink returns the link that fills in the form on an installed client's page.
func (g Give) JoinLink() template.URL {
	query := url.Values{"cluster": {g.URL}}
	if g.Project() != "" {
		query.Set("project", g.Project())
	}
	return template.URL("sheaf://join?" + query.Encode())
}

// Start returns the command that starts a client now and at every login.
func (g Give) Start() string { return "sheaf client install --join " + g.choice() }

// Add returns the command that makes a running client join this cluster.
func (g Give) Add() string { return "sheaf client join " + g.choice() }

func (g Give) choice() string {
	return g.address() + " --allow " + terminal.ShellWord(cmp.Or(g.Project(), "all")) + g.plain()
}

func (o Offered) rank() int {
	if o.Yours {
		return -1
	}
	return slices.Index([]download.Kind{download.Installer, download.Program, download.Package, download.Tarball}, o.Kind)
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
