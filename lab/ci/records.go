//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// recordLifetime bounds the cache. It also has every check repeated now and then, since some use package indexes.
const recordLifetime = 30 * 24 * time.Hour

// record says that a check has passed with the inputs of one key.
type record struct {
	Key    string
	Commit string
	Took   time.Duration
	CPU    time.Duration
	Tools  map[string]string `json:",omitempty"` // what each command that the check named with "uses" printed
	Tests  []string          `json:",omitempty"` // the Go tests that passed, as "PACKAGE TEST"
}

func (r *runner) recordPath(c *check) string {
	if c.committed {
		return filepath.Join(committedDir, c.part+"."+c.name+".json") // Windows allows no colon
	}
	return filepath.Join(r.cache, "passed", c.String()+"-"+c.key+".json")
}

// readRecord returns the record that a check has passed with its present inputs, if there is one.
func (r *runner) readRecord(c *check) (earlier record, ok bool) {
	text, _ := os.ReadFile(r.recordPath(c)) // without a readable record, the check runs
	err := json.Unmarshal(text, &earlier)
	return earlier, err == nil && earlier.Key == c.key
}

// plan gives each check its key, and marks those that can be reused.
func (r *runner) plan(checks []*check) (err error) {
	r.forgetOldRecords()
	versions := toolVersions{}
	for _, c := range checks {
		if c.key, err = r.tree.key(c.inputs); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		earlier, ok := r.readRecord(c)
		if ok && !r.fresh && !c.always && versions.equal(earlier.Tools) {
			c.state, c.record = reused, earlier
		}
	}
	return nil
}

func (r *runner) forgetOldRecords() {
	dir := filepath.Join(r.cache, "passed")
	entries, _ := os.ReadDir(dir) // the first run has none
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > recordLifetime {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // another run may have been quicker
		}
	}
}

// save records that a check has passed, unless it has gained an input while it ran. A torn record is not valid JSON.
func (r *runner) save(c *check) error {
	now, err := readTree()
	if err != nil {
		return err
	}
	if key, err := now.key(c.inputs); err != nil || key != c.key {
		return fmt.Errorf("the inputs of %s changed during the run, so its result does not count", c)
	}
	if c.committed {
		c.record.Tools = nil
	}
	text, err := json.MarshalIndent(c.record, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(r.recordPath(c)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(r.recordPath(c), append(text, '\n'), 0o644)
}

// toolVersions holds what some shell commands print.
type toolVersions map[string]string

func (v toolVersions) ask(command string) string {
	if _, ok := v[command]; !ok {
		v[command], _ = output("bash", "-c", command) // a missing tool has no version
	}
	return v[command]
}

func (v toolVersions) equal(recorded map[string]string) bool {
	for command, version := range recorded {
		if v.ask(command) != version {
			return false
		}
	}
	return true
}
