// Command licenses writes the notices in internal/licenses from what the programs link. Run it on Debian 12, in the
// repository's root, after a change of dependencies:
//
//	go run ./deploy/licenses
//
// It needs cargo only when wasmtime's version has changed.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := errors.Join(writeGoNotices("internal/licenses/go.txt"), writeWasmtimeNotices("internal/licenses/wasmtime.txt")); err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}

// component is a piece of software with the files that hold its notices.
type component struct {
	name  string // with its version, and where its source is
	files []string
}

var noticeName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)([-_][a-z0-9_.-]+|\.(txt|md|mit))?$`)

// noticesIn returns the license and notice files of a directory.
func noticesIn(dir string) (files []string) {
	entries, _ := os.ReadDir(dir) // write reports a component without notices
	for _, e := range entries {
		if !e.IsDir() && noticeName.MatchString(e.Name()) && filepath.Ext(e.Name()) != ".go" {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files
}

// write prints each distinct text once, below the names of the components that have it.
func write(path, introduction string, components []component) error {
	type notice struct {
		words, text string
		names       []string
	}
	var notices []notice
	for _, c := range components {
		if len(c.files) == 0 {
			return fmt.Errorf("%s has no license file", c.name)
		}
		for _, file := range c.files {
			b, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			words := strings.Join(strings.Fields(string(b)), " ")
			i := slices.IndexFunc(notices, func(n notice) bool { return n.words == words })
			if i < 0 {
				i, notices = len(notices), append(notices, notice{words: words, text: strings.ReplaceAll(string(b), "\r", "")})
			}
			notices[i].names = slices.Compact(append(notices[i].names, c.name))
		}
	}
	out := []byte(introduction + "\n")
	for _, n := range notices {
		out = fmt.Appendf(out, "%s\n%s\n%[1]s\n\n%[3]s\n\n", strings.Repeat("=", 80), strings.Join(n.names, "\n"), strings.Trim(n.text, "\n"))
	}
	return os.WriteFile(path, out, 0o644)
}

// output runs a command with more variables in its environment, and returns what it prints.
func output(env []string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	b, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(command[:2], " "), err)
	}
	return strings.TrimSpace(string(b)), nil
}
