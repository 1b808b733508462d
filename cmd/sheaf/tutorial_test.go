package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/lab/slow"
)

// TestTutorial runs the tutorial's commands on free ports, and expects every line of output that the page shows.
func TestTutorial(t *testing.T) {
	slow.Test(t)
	page, err := os.ReadFile("../../docs/use/tutorial.md")
	blocks := regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) == 0 {
		t.Fatal("the tutorial has no commands:", err)
	}
	translate := strings.NewReplacer("$ export ", "env ", "$ ", "exec ", ":7710", ":$P1", "--bootstrap", "--bootstrap --raft 127.0.0.1:$P2")
	var script []byte
	for _, block := range blocks {
		for line := range strings.Lines(block[1]) {
			if strings.HasPrefix(line, "$ ") {
				script = append(script, translate.Replace(line)...)
			} else {
				script = fmt.Appendf(script, "stdout '^%s$'\n", regexp.QuoteMeta(strings.TrimSpace(line)))
			}
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "tutorial.txt"), script, 0o644); err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, scriptsIn(t, dir))
}
