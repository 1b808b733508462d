package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/sources"
	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestTheCoreAloneRunsAJob(t *testing.T) {
	slow.Test(t)
	wine.Lacks(t, "the go command")
	sources.Track(t, ".")
	program := filepath.Join(t.TempDir(), "coreonly.exe")
	goWithoutAddons(t, "build", "-o", program)
	for pkg := range strings.Lines(goWithoutAddons(t, "list", "-deps")) {
		if strings.Contains(pkg, "/sheaf/addons/") {
			t.Errorf("the program contains %s", pkg)
		}
	}

	out, err := runJob(t, program, "program: add.wasm\nargs: ['{x}', 10]\nsplit: {grid: {x: 1..3}}\n")
	if err != nil || !strings.Contains(out, "\n0,1,0,11,") || !strings.Contains(out, "\n2,3,0,13,") {
		t.Errorf("a WebAssembly job ended with %v:\n%s", err, out)
	}
	out, err = runJob(t, program, "program: add.py\nsplit: {grid: {x: 1..3}}\n")
	if err == nil || !strings.Contains(out, "need an add-on") {
		t.Errorf("a Python job ended with %v:\n%s", err, out)
	}
}

func goWithoutAddons(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("go", append(args, "-tags=noaddons,netgo,osusergo", ".")...).CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, out)
	}
	return string(out)
}

func runJob(t *testing.T, program, jobFile string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	module, err := os.ReadFile("../../cmd/sheaf/testdata/add.wasm")
	for name, content := range map[string]string{"job.yaml": jobFile, "add.wasm": string(module), "add.py": "print(1 + 10)\n"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "job.yaml")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "XDG_CACHE_HOME="+dir, "XDG_DATA_HOME="+dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
