package main

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/lab"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// The guide to Go shows these names, besides those in examples/golang, which another test builds and runs.
var (
	_ = cluster.Config{Sample: -1, Timeout: 1}
	_ = []any{publisher.Verify, publisher.VerifyChain, table.Row{}, publisher.JobFile{}.Python, publisher.CommandLine{}.Python}

	_ func(publisher.Backend, context.Context, task.JobID, string) error = publisher.Backend.Fetch
	_ func(publisher.Backend, context.Context, task.JobID) error         = publisher.Backend.Cancel
)

// What the manual of the last release shows is still there. The release's source lies beside its program.
func TestReleasedManualHolds(t *testing.T) {
	then, now := os.DirFS(filepath.Dir(releasedProgram(t))), os.DirFS("../..")
	for name, list := range map[string]func(*testing.T, fs.FS) []string{
		"the HTTP API": routesAndFields, "the Python package": pythonNames,
	} {
		offered := list(t, now)
		for _, item := range list(t, then) {
			if !slices.Contains(offered, item) {
				t.Errorf("%s has lost %s", name, item)
			}
		}
	}

	manual := textOf(t, then, "docs/use", ".md") + textOf(t, then, "docs/run", ".md") + textOf(t, then, "docs/reference", ".md")
	manual = strings.Replace(manual, textOf(t, then, "docs/reference", "formats.md"), "", 1) // other tests open stored data
	offered := jsonFields(t, now)
	for field := range jsonFields(t, then) {
		if !offered[field] && strings.Contains(manual, "`"+field+"`") {
			t.Errorf("the JSON field %s is gone", field)
		}
	}

	root, err := commandTree()
	if err != nil {
		t.Fatal(err)
	}
	sections := regexp.MustCompile(`\n#+ sheaf `).Split(textOf(t, then, "docs/reference/commands.md", ""), -1)
	for _, section := range sections[1:] {
		if command, _, _ := strings.Cut(section, "\n"); movedToLab.MatchString(command) {
			checkCommand(t, labTree(t), section)
		} else {
			checkCommand(t, root, section)
		}
	}
}

// movedToLab matches the commands that are now in sheaf-lab, as the changelog says. They must be there with all their flags.
var movedToLab = regexp.MustCompile(`^sim\b|^bench (?:kill|soak|state|failover|abuse|client|python|image|hosts|partners|short|chain|stream|trust|attack|replace|boinc)\b`)

func labTree(t *testing.T) *kong.Node {
	parser, err := lab.Parser(&lab.Commands{})
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Node
}

// checkCommand looks for the command and the flags that a section of the reference describes.
func checkCommand(t *testing.T, node *kong.Node, section string) {
	command, text, _ := strings.Cut(section, "\n")
	for word := range strings.FieldsSeq(command) {
		i := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == word || slices.Contains(n.Aliases, word) })
		if i < 0 {
			t.Errorf("sheaf %s is gone", command)
			return
		}
		node = node.Children[i]
	}
	flags := slices.Concat(node.AllFlags(false)...)
	if node.DefaultCmd != nil {
		flags = append(flags, node.DefaultCmd.Flags...)
	}
	for _, name := range matches("`(?:-\\w, )?--([\\w-]+)", text) { // in its table, or in a link to shared flags
		if !slices.ContainsFunc(flags, func(f *kong.Flag) bool { return f.Name == name || slices.Contains(f.Aliases, name) }) {
			t.Errorf("sheaf %s has lost --%s", command, name)
		}
	}
}

// routesAndFields lists each route, and each field of its answers at any depth. The names of schemas may change.
func routesAndFields(t *testing.T, source fs.FS) (all []string) {
	var api struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct {
			Schemas map[string]struct{ Properties map[string]json.RawMessage }
		}
	}
	if err := json.Unmarshal([]byte(textOf(t, source, "coordinator/httpapi/openapi.json", "")), &api); err != nil {
		t.Fatal(err)
	}
	var visit func(path string, description json.RawMessage, above []string)
	visit = func(path string, description json.RawMessage, above []string) {
		all = append(all, path)
		for _, schema := range matches(`#/components/schemas/(\w+)`, string(description)) {
			if slices.Contains(above, schema) {
				continue
			}
			for field, below := range api.Components.Schemas[schema].Properties {
				visit(path+" ."+field, below, append(slices.Clip(above), schema))
			}
		}
	}
	for path, methods := range api.Paths {
		for method, description := range methods {
			visit(method+" "+path, description, nil)
		}
	}
	return all
}

func pythonNames(t *testing.T, source fs.FS) []string {
	_, list, _ := strings.Cut(textOf(t, source, "publisher/python/sheaf/__init__.py", ""), "__all__")
	return matches(`"(\w+)"`, list)
}

func jsonFields(t *testing.T, source fs.FS) map[string]bool {
	fields := map[string]bool{}
	for _, name := range matches(`json:"(\w+)`, textOf(t, source, ".", ".go")) {
		fields[name] = true
	}
	return fields
}

// matches returns the first group of each match of a pattern.
func matches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}

// textOf joins the files at or below root whose names end in suffix, apart from tests.
func textOf(t *testing.T, source fs.FS, root, suffix string) string {
	t.Helper()
	var text strings.Builder
	err := fs.WalkDir(source, root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, suffix) || strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := fs.ReadFile(source, path)
		text.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}
