package faults

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// maxProblems bounds the problems that are listed: one cause can make thousands.
const maxProblems = 20

// Report holds the figures that all fault tests share. Each test embeds it in the last line of --json.
type Report struct {
	OK      bool    `json:"ok"`
	Seed    uint64  `json:"seed"`
	Seconds float64 `json:"seconds"`

	Faults          map[Kind]int `json:"faults"`
	LeaderFaults    map[Kind]int `json:"leader_faults"`      // those of Faults that hit the leader
	SlowestStop     float64      `json:"slowest_stop_s"`     // from SIGTERM to the exit
	SlowestRecovery float64      `json:"slowest_recovery_s"` // from the end of a fault until the victim had caught up

	Lost          int  `json:"lost"`
	CreditedTwice int  `json:"credited_twice"`
	StatesEqual   bool `json:"states_equal"`

	Problems []string `json:"problems,omitempty"`
	Logs     string   `json:"logs,omitempty"` // the directory that has them, after a failure
}

// Say prints a line of progress, after the time since the start.
func (h *Harness) Say(format string, args ...any) {
	elapsed := int(time.Since(h.began).Seconds())
	h.out.Say("%3d:%02d  %s", elapsed/60, elapsed%60, fmt.Sprintf(format, args...))
}

// Problem records a broken promise. The test continues.
func (h *Harness) Problem(format string, args ...any) { h.Findings(0, 0, fmt.Sprintf(format, args...)) }

// Findings records how many results an audit found lost or credited twice, and its problems in words.
func (h *Harness) Findings(lost, twice int, problems ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Report.Lost += lost
	h.Report.CreditedTwice += twice
	for _, text := range problems {
		if len(h.Report.Problems) < maxProblems && h.out.Context.Err() == nil { // after an interrupt everything fails
			h.Report.Problems = append(h.Report.Problems, text)
			h.Say("PROBLEM: %s", text)
		}
	}
}

// Conclude ends a test that stopped with the given error or nil, and returns the command's error. It prints result,
// which must embed a pointer to h.Report, as JSON. For people, it calls describe and then prints the shared figures.
// After a failure it keeps the logs.
func (h *Harness) Conclude(err error, result any, describe func()) error {
	if h.out.Context.Err() != nil {
		return h.out.Context.Err()
	}
	if err != nil {
		h.Problem("%v", err)
	}
	r := &h.Report
	r.OK = len(r.Problems) == 0 && r.Lost+r.CreditedTwice == 0 && r.StatesEqual
	r.Seconds = terminal.Round(time.Since(h.began).Seconds(), 1)
	if !r.OK {
		if err := h.keepLogs(); err != nil {
			h.Problem("the logs could not be kept: %v", err)
		}
	}
	h.out.Print(result)
	h.out.Say("")
	describe()
	r.print(h.out)
	if !r.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

func (r *Report) print(a *terminal.Terminal) {
	for _, k := range slices.Sorted(maps.Keys(r.Faults)) {
		a.Item("fault", "%s: %d, of which %d hit the leader", k, r.Faults[k], r.LeaderFaults[k])
	}
	a.Item("longest", "%.1f s to stop, %.1f s to recover", r.SlowestStop, r.SlowestRecovery)
	a.Item("promises", "%d results lost, %d credited twice, states %s", r.Lost, r.CreditedTwice, map[bool]string{true: "equal", false: "not shown to be equal"}[r.StatesEqual])
	a.Say("")
	for _, text := range r.Problems {
		a.Say("PROBLEM: %s", text)
	}
	if r.OK {
		a.Say("The test passed after %.0f s (seed %d).", r.Seconds, r.Seed)
	} else {
		a.Say("The test FAILED after %.0f s (seed %d). The logs are in %s", r.Seconds, r.Seed, r.Logs)
	}
}

// keepLogs copies the logs to a directory that outlives the test.
func (h *Harness) keepLogs() (err error) {
	h.Report.Logs, err = os.MkdirTemp("", "sheaf-logs-")
	if err != nil {
		return err
	}
	logs, _ := filepath.Glob(filepath.Join(h.Dir, "*.log")) // the pattern is well formed
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(h.Report.Logs, filepath.Base(path)), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Help describes FinalChecks and Conclude for the help of a command.
const Help = "The test ends with the checks of every fault test: the coordinators must have the same state and stop within 30 s, the ledger must balance, and the public log and all data directories must verify. Exit code 3 if a check fails, or if a process exits by itself. The logs are then kept."
