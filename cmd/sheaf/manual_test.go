package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/manual"
)

func TestReferenceIsCurrent(t *testing.T) {
	root, err := commandTree()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range manual.Markdown(root) {
		if got, err := os.ReadFile("../../docs/reference/" + name); err != nil || string(got) != want {
			t.Errorf("%s is out of date (%v); run: go run ./cmd/sheaf manual --markdown docs/reference", name, err)
		}
	}
}

func TestReferenceHasEveryVariable(t *testing.T) {
	// Sheaf sets these for its own child processes, or reads them only in tests.
	private := strings.Fields("ARGUMENT CARD ENVIRONMENT GPU_CONFINED HOST_IMPORTS INPUT KERNEL_LOCKS LOG NATIVE PLANTED PROBE SEED SETTINGS STRICT SUPERVISOR TENSOR_MEMORY TRANSLATION UPDATE_TRIAL USER")
	page, err := os.ReadFile("../../docs/reference/README.md")
	if err != nil {
		t.Fatal(err)
	}
	variable, repository := regexp.MustCompile(`"SHEAF_([A-Z0-9_]+)"`), os.DirFS("../..")
	err = fs.WalkDir(repository, ".", func(path string, _ fs.DirEntry, err error) error {
		if slices.Contains([]string{".ci", "examples", "lab", "publisher/python/tests"}, path) {
			return fs.SkipDir
		}
		if ext := filepath.Ext(path); err != nil || ext != ".go" && ext != ".py" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(repository, path)
		for _, m := range variable.FindAllStringSubmatch(string(source), -1) {
			if !slices.Contains(private, m[1]) && !bytes.Contains(page, []byte("`SHEAF_"+m[1]+"`")) {
				t.Errorf("%s uses %s; explain it in package manual", path, m[0])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCompletion(t *testing.T) {
	for typed, want := range map[string]string{
		"completion z":            "zsh",
		"example pri":             "primes",
		"client set on_b":         "on_battery",
		"jo":                      "job",
		"--json job f":            "fetch forget",
		"help job su":             "submit",
		"job run model.py --cs":   "--csv",
		"job run ":                "",
		"job run model.py -- --c": "",
		"client --jo":             "--join",
		"client --data ":          "",
		"client --li":             "", // hidden
		"log ":                    "show verify prove check mirror compare",
	} {
		var out bytes.Buffer
		exit := run(t.Context(), strings.Split("completion bash -- "+typed, " "), nil, &out, &out)
		if got := strings.Join(strings.Fields(out.String()), " "); got != want || exit != 0 {
			t.Errorf("%q: got %q and exit code %d, want %q", typed, got, exit, want)
		}
	}
}
