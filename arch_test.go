// Package sheaf_test holds the architecture still: which folder may import
// which, what pure packages may not touch, and how large a file may grow.
package sheaf_test

import (
	"bufio"
	"bytes"
	"go/parser"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
)

const module = "github.com/sheafgrid/sheaf"

// core lists the folders that make up the core. cmd/sheaf/cli holds what all commands share.
var core = []string{"task", "protocol", "validation", "internal", "storage", "publisher", "client", "coordinator", "cmd/sheaf/cli"}

// below says which other folders a folder may import.
var below = map[string][]string{
	"internal":      {"task", "protocol"},
	"task":          {"internal"},
	"validation":    {"task"},
	"protocol":      {"task", "internal"},
	"storage":       {"task", "protocol", "internal"},
	"publisher":     {"task", "protocol", "validation", "internal"},
	"client":        {"task", "protocol", "validation", "internal"},
	"coordinator":   {"task", "protocol", "validation", "storage", "publisher", "internal"},
	"cmd/sheaf/cli": core,
	"addons":        append([]string{"examples", "."}, core...),
	"lab":           append([]string{"examples", "addons", "cmd"}, core...),
	"cmd":           append([]string{"examples", "addons", "lab", "."}, core...),
	"deploy":        {"task", "protocol", "internal", "addons"},
	"examples":      {"publisher"},
	".":             {},
}

// exceptions are the only files of the core that import add-ons. Programs that use the Go API run scripts,
// environments and images without any wiring, so the library has to supply them.
var exceptions = []string{"publisher/addons.go", "publisher/cluster/addons.go", "publisher/local/addons.go"}

// addons lists each add-on with the other add-ons that it may import. They must stand above it, which rules out cycles.
var addons = []struct{ name, imports string }{
	{"gpu", ""},
	{"containers", ""},
	{"mirror", ""},
	{"certificates", ""},
	{"monitoring", ""},
	{"s3", ""},
	{"backup", "s3"},
	{"models", ""},
	{"cpython", ""},
	{"environments", "containers cpython"},
	{"tables", "containers"},
	{"serve", "tables"},
	{"python", "containers cpython environments models"},
	{"slurm", "environments"},
	{"porting", "containers cpython environments python tables"},
	{"commons", "porting tables"},
	{"site", "commons tables"},
	{"boinc", "certificates site"},
	{"desktop", "commons containers gpu site"},
	{"batch", "containers desktop"},
	{"manual", "desktop"},
}

// folder returns the key of below that a package belongs to.
func folder(pkg string) string {
	if strings.HasPrefix(pkg+"/", "cmd/sheaf/cli/") {
		return "cmd/sheaf/cli"
	}
	top, _, _ := strings.Cut(pkg, "/")
	return top
}

// addonOf returns the name of the add-on that a package belongs to, or "".
func addonOf(pkg string) string {
	if folder(pkg) != "addons" {
		return ""
	}
	return strings.Split(pkg, "/")[1]
}

// pure packages do no I/O, read no clock and draw no random number.
var pure = []string{"task", "protocol/rounds", "addons/desktop/settings", "addons/desktop/sharing/division", "task/charter", "validation", "internal/wasm", "internal/sandbox/native", "task/sheaves", "coordinator/state", "coordinator/state/pages", "coordinator/schedule", "coordinator/health", "coordinator/pinned", "coordinator/voters", "client/plan", "publisher/params", "publisher/table", "addons/tables/plot", "lab/script", "lab/volunteers", "internal/carbon", "addons/commons/audit"}

// banned imports of pure packages, with the reason.
var bannedInPure = map[string]string{
	"os": "does I/O", "net": "does I/O", "net/http": "does I/O", "log": "does I/O", "log/slog": "does I/O",
	"crypto/rand": "randomness is an argument", "math/rand": "randomness is an argument", "math/rand/v2": "randomness is an argument",
	"os/exec": "does I/O", "syscall": "does I/O", "path/filepath": "knows a file system",
}

// confined imports belong to a few packages; tests may use them anywhere.
var confined = map[string][]string{
	"github.com/hashicorp/raft":         {"coordinator/consensus", "lab/coordinatortest"},
	"github.com/hashicorp/raft-wal":     {"coordinator/consensus"},
	"github.com/minio/minio-go/v7":      {"addons/s3"},
	"go.etcd.io/bbolt":                  {"coordinator/consensus", "client/journal"},
	"github.com/tetratelabs/wazero":     {"internal/sandbox"},
	"github.com/bytecodealliance":       {"internal/sandbox"},
	"github.com/ebitengine/purego":      {"addons/gpu/library"},
	module + "/addons/gpu/library":      {"addons/gpu/vulkan"}, // it links a program dynamically
	module + "/addons/gpu/vulkan":       {"cmd/sheaf-gpu"},
	"github.com/oasisprotocol":          {"internal/signatures"},
	"golang.org/x/tools":                {"lab/lockcheck", "lab/ownercheck"},
	"golang.org/x/mod":                  {"coordinator/ledgerlog", "internal/integrity/publiclog", "addons/commons/logcopy"},
	"github.com/godbus/dbus/v5":         {"addons/desktop/machine", "lab/desk"},
	"github.com/anishathalye/porcupine": {"lab/histories"},
	"github.com/Microsoft/go-winio":     {"addons/desktop/control"},
	"fyne.io/systray":                   {"addons/desktop/trayapp"},
	"github.com/google/jsonschema-go":   {}, // tests alone
	"mvdan.cc/sh/v3":                    {"addons/environments/layers"},
	"aead.dev/minisign":                 {"addons/desktop/update", "deploy/release", "addons/site/download"},
	"net/http":                          {"lab/s3test", "addons/backup/backupapi", "addons/desktop/control", "addons/desktop/page", "addons/desktop/update", "addons/commons/power", "addons/commons/feed", "addons/commons/loans", "coordinator", "coordinator/addon", "coordinator/blobs", "coordinator/peers", "coordinator/front", "addons/certificates", "coordinator/answer", "coordinator/forward", "coordinator/httpapi", "coordinator/requests", "addons/site", "coordinator/uploads", "coordinator/reclaim", "coordinator/members", "lab/coordinatortest", "lab/bench", "lab/loadgen", "lab/trials", "lab/sybil", "lab/processes", "internal/remote", "internal/remote/http", "internal/remote/proxy", "addons/site/tab", "lab/tabtest", "addons/mirror", "storage/parts", "addons/s3", "coordinator/gate", "addons/boinc/gateway", "addons/monitoring", "addons/monitoring/exporter", "addons/commons/logcopy", "addons/commons/forecasts", "addons/serve", "addons/environments/tools", "addons/models"},
}

var listImports = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...")
	cmd.Stderr = os.Stderr
	return cmd.Output()
})

// imports lists what each package imports, outside of its tests.
func imports(t *testing.T) map[string][]string {
	t.Helper()
	wine.Lacks(t, "the go command")
	out, err := listImports()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	for s := bufio.NewScanner(bytes.NewReader(out)); s.Scan(); {
		fields := strings.Fields(s.Text())
		all[local(fields[0])] = fields[1:]
	}
	return all
}

// local is a package's path within the module.
func local(path string) string {
	if path == module {
		return "."
	}
	return strings.TrimPrefix(path, module+"/")
}

// ownImports returns the packages of this module that each source file imports, whatever its build constraints.
func ownImports(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || file != "." && d.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		all[file] = nil
		for _, spec := range f.Imports {
			if path := strings.Trim(spec.Path.Value, `"`); strings.HasPrefix(path, module) {
				all[file] = append(all[file], local(path))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestImportsGoDown(t *testing.T) {
	for file, list := range ownImports(t) {
		from := folder(filepath.ToSlash(filepath.Dir(file)))
		allowed, ok := below[from]
		if !ok {
			t.Errorf("%s is in a new top-level folder; move it into the core, addons or lab", file)
		}
		if slices.Contains(exceptions, file) {
			allowed = append([]string{"addons"}, allowed...)
		}
		for _, pkg := range list {
			if to := folder(pkg); to != from && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s, but %s may not import %s; declare a small interface where it is used", file, pkg, from, to)
			}
		}
	}
}

func TestImportsBetweenAddons(t *testing.T) {
	used := map[string][]string{}
	for file, list := range ownImports(t) {
		if from := addonOf(file); from != "" {
			for _, pkg := range list {
				if to := addonOf(pkg); to != "" && to != from {
					used[from] = append(used[from], to)
				}
			}
		}
	}
	for i, a := range addons {
		slices.Sort(used[a.name])
		if got := strings.Join(slices.Compact(used[a.name]), " "); got != a.imports {
			t.Errorf("the add-on %s imports %q, but the list says %q", a.name, got, a.imports)
		}
		for _, later := range addons[i:] {
			if slices.Contains(used[a.name], later.name) {
				t.Errorf("the add-on %s imports %s, which is listed after it", a.name, later.name)
			}
		}
	}
}

func TestAddonsDescribeThemselves(t *testing.T) {
	if dirs, err := os.ReadDir("addons"); err != nil || len(dirs) != len(addons) {
		t.Errorf("addons has %d entries (%v), but %d add-ons are listed", len(dirs), err, len(addons))
	}
	for _, a := range addons {
		doc, err := os.ReadFile("addons/" + a.name + "/doc.go")
		for _, heading := range []string{"# What it needs from the core", "# How it is tested"} {
			if !bytes.Contains(doc, []byte(heading)) {
				t.Errorf("addons/%s/doc.go has no section %q (%v)", a.name, heading, err)
			}
		}
	}
}

// The publisher's library is large and changes often, so a node must not depend on it, even indirectly.
func TestANodeDoesNotImportThePublisher(t *testing.T) {
	all := imports(t)
	reached := []string{"coordinator"}
	for i := 0; i < len(reached); i++ {
		for _, path := range all[reached[i]] {
			if local(path) == "publisher" {
				t.Errorf("%s is part of a node, and imports publisher", reached[i])
			} else if !slices.Contains(reached, local(path)) {
				reached = append(reached, local(path))
			}
		}
	}
}

func TestPurePackagesStayPure(t *testing.T) {
	all := imports(t)
	for _, pkg := range pure {
		for _, path := range all[pkg] {
			if why, bad := bannedInPure[path]; bad {
				t.Errorf("%s is pure and imports %s, which %s", pkg, path, why)
			}
		}
	}
}

func TestConfinedImports(t *testing.T) {
	for pkg, list := range imports(t) {
		for _, path := range list {
			for banned, allowed := range confined {
				if path != banned && !strings.HasPrefix(path, banned+"/") {
					continue
				}
				if !slices.ContainsFunc(allowed, func(a string) bool {
					return pkg == a || banned == "github.com/tetratelabs/wazero" && strings.HasPrefix(pkg, a+"/")
				}) {
					t.Errorf("%s imports %s, which belongs in %s", pkg, path, strings.Join(allowed, ", "))
				}
			}
		}
	}
}

// forbiddenInPure may not appear in pure packages: durations are arguments like
// any other, the clock that measures them is not.
var forbiddenInPure = []string{"time.Now(", "time.Since(", "time.Until(", "time.After", "time.Sleep(", "time.NewTi", "go func"}

// replicated packages decide what goes into the state, where a float may
// differ from one CPU to the next. (wasm knows floats, as a validator must.)
var replicated = []string{"task", "protocol/rounds", "validation", "coordinator/state", "coordinator/state/pages", "coordinator/schedule", "coordinator/pinned", "coordinator/voters"}

func TestFilesAreReadable(t *testing.T) {
	documented := map[string]bool{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && (d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") && path != ".") {
			if d != nil && d.IsDir() && err == nil {
				return filepath.SkipDir
			}
			return err
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if n := bytes.Count(b, []byte("\n")); n > 800 {
			t.Errorf("%s has %d lines, at most 800: it has more than one subject", path, n)
		}
		pkg := filepath.ToSlash(filepath.Dir(path))
		if strings.HasSuffix(path, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, b, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			return err
		}
		documented[pkg] = documented[pkg] || f.Doc.Text() != ""
		var forbidden []string
		if slices.Contains(pure, pkg) {
			forbidden = forbiddenInPure
		}
		if slices.Contains(replicated, pkg) {
			forbidden = append(slices.Clone(forbidden), "float64", "float32")
		}
		for _, text := range forbidden {
			if bytes.Contains(b, []byte(text)) {
				t.Errorf("%s is in a pure package and contains %q", path, text)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for pkg, ok := range documented {
		if !ok {
			t.Errorf("package %s has no comment that says what it is for", pkg)
		}
	}
}

// TestCommandsStayThin limits the size of each package of commands, in tokens without comments and tests.
func TestCommandsStayThin(t *testing.T) {
	const maxTokens = 35_000
	for pkg, list := range imports(t) {
		if !strings.HasPrefix(pkg, "cmd/") && !slices.Contains(list, module+"/cmd/sheaf/cli") {
			continue
		}
		if pkg == "cmd/sheaf/internal/jobs" && slices.Contains(list, module+"/internal/remote") {
			t.Errorf("%s talks to coordinators directly; use publisher/cluster", pkg)
		}
		if n := countTokens(t, pkg); n > maxTokens {
			t.Errorf("%s has %d tokens, and the limit is %d; move its logic into a library", pkg, n, maxTokens)
		}
	}
}

// TestTheLaboratoryStaysOut limits how much of the laboratory is linked into sheaf, in tokens without comments and tests.
func TestTheLaboratoryStaysOut(t *testing.T) {
	const maxTokens = 50_000
	linked := slices.DeleteFunc(reachedFrom(t, "cmd/sheaf"), func(pkg string) bool { return folder(pkg) != "lab" })
	n := 0
	for _, pkg := range linked {
		n += countTokens(t, pkg)
	}
	t.Logf("%d tokens in %s", n, linked)
	if n > maxTokens {
		t.Errorf("the limit is %d; move what only developers need to sheaf-lab", maxTokens)
	}
}

// reachedFrom returns a package and everything that it imports, directly or not.
func reachedFrom(t *testing.T, pkg string) []string {
	all := imports(t)
	reached := []string{pkg}
	for i := 0; i < len(reached); i++ {
		for _, path := range all[reached[i]] {
			if !slices.Contains(reached, local(path)) {
				reached = append(reached, local(path))
			}
		}
	}
	return reached
}

func countTokens(t *testing.T, dir string) (n int) {
	t.Helper()
	paths, err := filepath.Glob(dir + "/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for _, kind, _ := s.Scan(); kind != token.EOF; _, kind, _ = s.Scan() {
			if kind != token.SEMICOLON {
				n++
			}
		}
	}
	return n
}
