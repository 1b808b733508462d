package web_test

import (
	"html"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var programs = []download.File{
	{Name: "sheaf-darwin-arm64", Kind: download.Program, OS: "darwin", Arch: "arm64"},
	{Name: "sheaf-linux-amd64", Kind: download.Program, OS: "linux", Arch: "amd64"},
	{Name: "sheaf-linux-arm64", Kind: download.Program, OS: "linux", Arch: "arm64"},
}

func TestVisitorsSystemComesFirst(t *testing.T) {
	for userAgent, want := range map[string]struct{ yours, lacks string }{
		"Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0":  {yours: "sheaf-linux-amd64"},
		"Mozilla/5.0 (X11; Linux aarch64; rv:128.0) Gecko/20100101 Firefox/128.0": {yours: "sheaf-linux-arm64"},
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) Safari/605.1.15":         {yours: "sheaf-darwin-arm64"},
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/130.0.0.0":              {lacks: "Windows"},
		"Mozilla/5.0 (Linux; Android 10; K) Chrome/130.0.0.0 Mobile":              {},
		"": {},
	} {
		page := web.Give{Top: web.Top{URL: "https://one.test"}, Offer: download.Catalog{Files: programs}, UserAgent: userAgent}
		yours := ""
		if first := page.Downloads()[0]; first.Yours {
			yours = first.Name
		}
		if yours != want.yours || page.Lacks() != want.lacks {
			t.Errorf("%q gets %q, and lacks %q", userAgent, yours, page.Lacks())
		}
	}
}

func TestEachVisitorEndsWithSheafStartingByItself(t *testing.T) {
	const link = `href="sheaf://join?cluster=https%3A%2F%2Fone.test`
	release := append([]download.File{
		{Name: "sheaf-darwin-amd64", Kind: download.Program, OS: "darwin", Arch: "amd64"},
		{Name: "sheaf-windows-amd64.exe", Kind: download.Program, OS: "windows", Arch: "amd64"},
	}, programs...)
	release = append(release, download.File{Name: "sheaf-1.2.3-windows-amd64.msi", Kind: download.Installer, OS: "windows", Arch: "amd64"})
	for _, k := range []struct {
		files                           []download.File
		userAgent, project, want, never string
	}{
		{release, "Windows", "", "Install Sheaf on Windows", "PowerShell"},
		{release, "Windows", "primes", link + `&project=primes"`, "--allow all"},
		{release, "Windows", `x"; evil`, link + `"`, "evil"},
		{release[:2], "Windows", "", "PowerShell", "sheaf://"},
		{release, "Macintosh", "", "hw.optional.arm64", "macOS on"},
		{programs, "Macintosh", "", "macOS on Apple silicon", "hw.optional.arm64"},
		{release, "Linux", "primes", "sheaf client install --join https://one.test --allow primes<", "Install Sheaf on Windows"},
	} {
		tab := web.Tab{Chosen: k.project, Projects: []web.Project{{ProjectView: protocol.ProjectView{Name: "primes"}}}}
		page := html.UnescapeString(write(t, web.Give{Top: web.Top{URL: "https://one.test"}, Tab: tab, Offer: download.Catalog{Files: k.files}, UserAgent: k.userAgent}))
		if !strings.Contains(page, k.want) || strings.Contains(page, k.never) {
			t.Errorf("%s, project %q: want %q and no %q in\n%s", k.userAgent, k.project, k.want, k.never, page)
		}
	}
}

// By default a coordinator has only its own program, which a Raspberry Pi cannot run.
func TestVisitorOnARMIsToldWhatLacks(t *testing.T) {
	page := web.Give{Offer: download.Catalog{Files: programs[:2]}, UserAgent: "Mozilla/5.0 (X11; Linux aarch64; rv:128.0) Gecko/20100101 Firefox/128.0"}
	if got := page.Lacks(); got != "Linux on ARM" {
		t.Errorf("it lacks %q", got)
	}
}

func TestGiveSaysWhomOneTrusts(t *testing.T) {
	pinned := "https://one.test/#sha256=" + strings.Repeat("ab", 32)
	for _, k := range []struct {
		url         string
		offer       download.Catalog
		want, never string
	}{
		{"https://one.test", download.Catalog{}, "go install", "/download/"},
		{"https://one.test", download.Catalog{Files: programs}, "coordinator runs. It is not signed", "--insecure"},
		{"https://one.test", download.Catalog{Files: programs, Release: true}, "this release. It is not signed", "minisign"},
		{"https://one.test", download.Catalog{Files: programs, Release: true, Key: "RWkey"}, "minisign -Vm SHA256SUMS -P RWkey", "not signed"},
		{pinned, download.Catalog{Files: programs}, "--insecure --pinnedpubkey 'sha256//AQAA", "--plain-http"},
		{"http://one.test", download.Catalog{Files: programs}, "--allow all --plain-http", "--insecure"},
		{"http://one.test", download.Catalog{Files: []download.File{{Kind: download.Installer}}}, "client join http://one.test --allow all --plain-http", "sheaf://"},
		{"http://127.0.0.1:7710", download.Catalog{Files: programs}, "'http://127.0.0.1:7710/download/sheaf-linux-amd64'", "--plain-http"},
	} {
		page := html.UnescapeString(write(t, web.Give{Top: web.Top{URL: k.url}, Offer: k.offer, Pin: task.Digest{1}}))
		if !strings.Contains(page, k.want) || strings.Contains(page, k.never) {
			t.Errorf("%s, %+v: want %q and no %q in\n%s", k.url, k.offer, k.want, k.never, page)
		}
	}
}

// What a page shows can be pasted: a shell leaves the address alone, sheaf accepts it, and curl finds the path.
func TestCommandsFitTheAddress(t *testing.T) {
	pinned := "https://one.test/#sha256=" + strings.Repeat("ab", 32)
	for url, want := range map[string]struct{ word, plain, curl string }{
		"https://one.test":  {"https://one.test", "", "'https://one.test/v1/live'"},
		pinned:              {"'" + pinned + "'", "", "--insecure --pinnedpubkey 'sha256//AQ" + strings.Repeat("A", 41) + "=' 'https://one.test/v1/live'"},
		"http://one.test":   {"http://one.test", " --plain-http", "'http://one.test/v1/live'"},
		"http://[::1]:7710": {"'http://[::1]:7710'", "", "'http://[::1]:7710/v1/live'"},
		"":                  {"URL", "", "'URL/v1/live'"},
	} {
		top, server := web.Top{URL: url}, "--server "+want.word+want.plain
		for command, page := range map[string]web.Page{
			"--watch " + server:        web.Bring{Top: top},
			"log.checkpoint " + server: web.Log{Top: top},
			"--no-buffer " + want.curl: web.API{Top: top, Pin: task.Digest{1}},

			"--join " + want.word + " --allow primes" + want.plain: web.ProjectPage{Top: top, Project: web.Project{ProjectView: protocol.ProjectView{Name: "primes"}}},
		} {
			if text := html.UnescapeString(write(t, page)); !strings.Contains(text, command+"</pre>") {
				t.Errorf("%T at %q lacks %s", page, url, command)
			}
		}
	}
}
