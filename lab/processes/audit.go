package processes

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Attempts returns the attempts at the released tasks of the given jobs, on all levels.
func (f *Cluster) Attempts(jobs ...protocol.JobView) (map[task.AttemptID]protocol.AttemptView, error) {
	all := map[task.AttemptID]protocol.AttemptView{}
	for _, job := range jobs {
		if err := f.eachAttempt(job, func(_ uint8, a protocol.AttemptView) { all[a.Attempt] = a }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (f *Cluster) eachAttempt(job protocol.JobView, visit func(level uint8, a protocol.AttemptView)) error {
	for _, l := range job.Levels {
		for from, done := uint64(0), false; !done; {
			var page protocol.AttemptPage
			if err := f.Any(protocol.AttemptsPath(job.Job, l.Level, from, protocol.MaxPage), &page); err != nil {
				return err
			}
			for _, a := range page.Attempts {
				visit(l.Level, a)
			}
			from, done = page.Next, page.Done
		}
	}
	return nil
}

// Audit reads all attempts of a job, and the trails of all clients.
func (f *Cluster) Audit(job protocol.JobView) (lost, twice []string, err error) {
	type place struct {
		level   uint8
		attempt task.AttemptID
	}
	type work struct {
		level uint8
		index uint64
		host  task.Key
	}
	have := map[place]protocol.AttemptView{}
	credited := map[work]int{}
	err = f.eachAttempt(job, func(level uint8, a protocol.AttemptView) {
		have[place{level, a.Attempt}] = a
		if a.Credit > 0 {
			credited[work{level, a.Index, a.Host}]++
		}
	})
	if err != nil {
		return nil, nil, err
	}
	for w, n := range credited {
		if n > 1 {
			twice = append(twice, fmt.Sprintf("task %d of level %d was credited %d times to %s", w.index, w.level, n, w.host))
		}
	}
	for _, p := range f.Clients {
		lines, err := ReadTrail(p.Trail)
		if err != nil {
			return nil, nil, err
		}
		for _, t := range lines {
			if t.Job != job.Job || !t.Accepted() {
				continue
			}
			a, ok := have[place{t.Level, t.Attempt}]
			if !ok || a.Output != t.Output || !slices.Contains([]string{"valid", "wrong", "reported", "void"}, a.State) {
				lost = append(lost, fmt.Sprintf("the result of task %d, level %d, by %s was accepted but is missing", t.Index, t.Level, p.Name))
			}
		}
	}
	return lost, twice, nil
}

// trailLine is one report that a client was told about.
type trailLine struct {
	Job     task.JobID     `json:"job"`
	Level   uint8          `json:"level"`
	Index   uint64         `json:"index"`
	Attempt task.AttemptID `json:"attempt"`
	Output  task.Digest    `json:"output"`
	Failure string         `json:"failure"`
	Ack     string         `json:"ack"`
}

// Accepted reports whether the line is about a result, and the coordinator accepted it.
func (t trailLine) Accepted() bool { return t.Ack == protocol.AckAccepted.String() && t.Failure == "" }

// ReadTrail reads the reports that a client was told about.
func ReadTrail(path string) ([]trailLine, error) {
	f, err := os.Open(path)
	if os.IsNotExist(err) {
		return nil, nil // it never reported anything
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var lines []trailLine
	for s := bufio.NewScanner(f); s.Scan(); {
		var t trailLine
		if err := json.Unmarshal(s.Bytes(), &t); err != nil {
			continue // a last line that a kill cut short was never acted upon
		}
		lines = append(lines, t)
	}
	return lines, nil
}
