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

// below says which of the front door's folders a folder may import. What is not
// here is imported by nobody. Within a folder the compiler forbids circles.
var below = map[string][]string{
	"internal":    {"task", "protocol"},
	"task":        {"internal"},
	"validation":  {"task"},
	"protocol":    {"task", "internal"},
	"storage":     {"task", "protocol", "internal"},
	"publisher":   {"task", "protocol", "validation", "internal"},
	"client":      {"task", "protocol", "validation", "internal"},
	"coordinator": {"task", "protocol", "validation", "storage", "publisher", "internal"},
	"lab":         {"task", "protocol", "validation", "storage", "publisher", "client", "coordinator", "examples", "internal"},
	"cmd":         {"task", "protocol", "validation", "storage", "publisher", "client", "coordinator", "examples", "internal", "lab", "."},
	"deploy":      {"task", "protocol", "client", "internal"},
	"examples":    {"publisher"},
}

// folder is the one that a package belongs to. The laboratory stands apart:
// nothing of the product needs it.
func folder(pkg string) string {
	if strings.HasPrefix(pkg, "lab") || pkg == "lab/gputest" {
		return "lab"
	}
	top, _, _ := strings.Cut(pkg, "/")
	return top
}

// pure packages do no I/O, read no clock and draw no random number.
var pure = []string{"task", "task/charter", "validation", "internal/wasm", "internal/sandbox/native", "task/sheaves", "coordinator/state", "coordinator/state/pages", "coordinator/schedule", "coordinator/pinned", "coordinator/voters", "client/plan", "publisher/params", "publisher/table", "addons/tables/plot", "lab/script", "lab/volunteers", "internal/carbon", "addons/commons/audit"}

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
	module + "/addons/gpu/library":      {"addons/gpu/vulkan", "addons/gpu/cuda"}, // it links a program dynamically
	module + "/addons/gpu/vulkan":       {"cmd/sheaf-gpu"},
	module + "/addons/gpu/cuda":         {"cmd/sheaf-gpu"},
	"github.com/oasisprotocol":          {"internal/signatures"},
	"golang.org/x/tools":                {"lab/lockcheck", "lab/ownercheck"},
	"golang.org/x/mod":                  {"coordinator/ledgerlog", "internal/integrity/publiclog"},
	"github.com/godbus/dbus/v5":         {"addons/desktop/machine", "lab/desk"},
	"github.com/anishathalye/porcupine": {"lab/histories"},
	"github.com/Microsoft/go-winio":     {"addons/desktop/control"},
	"fyne.io/systray":                   {"cmd/sheaf-tray"},
	"github.com/google/jsonschema-go":   {}, // tests alone
	"mvdan.cc/sh/v3":                    {"addons/slurm", "addons/environments/layers"},
	"aead.dev/minisign":                 {"addons/desktop/update", "deploy/release", "addons/site/download"},
	"net/http":                          {"lab/s3test", "addons/desktop/control", "addons/desktop/page", "addons/desktop/update", "addons/commons/power", "addons/commons/feed", "coordinator", "coordinator/blobs", "coordinator/peers", "coordinator/front", "coordinator/answer", "coordinator/forward", "coordinator/httpapi", "coordinator/requests", "addons/site", "coordinator/uploads", "coordinator/members", "lab/coordinatortest", "lab/bench", "lab/sybil", "lab/processes", "internal/remote", "internal/remote/http", "addons/site/tab", "lab/tabtest", "addons/mirror", "storage/parts", "addons/s3", "coordinator/gate", "addons/boinc/gateway", "cmd/sheaf/internal/operator", "internal/integrity/publiclog", "addons/environments/tools"},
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

func TestImportsGoDown(t *testing.T) {
	for pkg, list := range imports(t) {
		if pkg == "." {
			continue
		}
		from := folder(pkg)
		allowed, ok := below[from]
		if !ok {
			t.Errorf("package %s is in %s, which is no folder of the front door: move it into one of them, or into internal", pkg, from)
		}
		for _, path := range list {
			if !strings.HasPrefix(path, module) {
				continue
			}
			if to := folder(local(path)); to != from && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s, and %s may not import %s: declare a small interface where it is used", pkg, local(path), from, to)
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
var replicated = []string{"task", "validation", "coordinator/state", "coordinator/state/pages", "coordinator/schedule", "coordinator/pinned", "coordinator/voters"}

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
		if folder(pkg) != "cmd" {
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
