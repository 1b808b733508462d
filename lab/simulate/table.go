package simulate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/trust"
	"github.com/sheafgrid/sheaf/task"
)

// simResults is the file in which a table's finished runs are kept, one a line.
const simResults = "results.jsonl"

// simRun is a finished run.
type simRun struct {
	Scenario string      `json:"scenario"`
	File     task.Digest `json:"file"` // as it was then: a changed one is run again
	*trust.Result
}

// simKey is what a run is found again by.
type simKey struct {
	scenario string
	file     task.Digest
	check    string
	seed     uint64
}

func (r *simRun) key() simKey { return simKey{r.Scenario, r.File, r.Check, r.Seed} }

// simPlan is a run of a table: of a scenario with one seed.
type simPlan struct {
	key      simKey
	scenario trust.Scenario
}

// runTable runs what is missing of a table, and prints all of it.
func (c *simTrustCommand) runTable(a *terminal.Terminal) error {
	plans, err := c.plan(a.Context)
	if err != nil {
		return err
	}
	log, err := openSimLog(filepath.Join(c.Table, simResults))
	if err != nil {
		return err
	}
	defer log.Close()
	g, ctx := errgroup.WithContext(a.Context)
	g.SetLimit(c.Parallel)
	for _, p := range plans {
		if log.has(p.key) {
			continue
		}
		g.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			r, err := simulate(ctx, &p.scenario, func(uint64, uint64) {})
			if err != nil {
				return fmt.Errorf("%s, seed %d: %w", p.key.scenario, p.key.seed, err)
			}
			fmt.Fprintf(a.Stderr, "%s, seed %d: %.2g wrong, %.3f executions, %.1f s\n", p.key.scenario, p.key.seed, r.AcceptedWrongRate, r.ExecutionsPerTask, r.Seconds)
			return log.add(&simRun{p.key.scenario, p.key.file, r})
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return printSimTable(a, plans, log)
}

// plan is all runs of the table, in the order of the scenarios' names.
func (c *simTrustCommand) plan(ctx context.Context) (plans []simPlan, err error) {
	files, err := os.ReadDir(c.Table)
	if err != nil {
		return nil, err
	}
	var wrong []error
	from := map[string]string{} // the file of each scenario
	for _, file := range files {
		ext := filepath.Ext(file.Name())
		if file.IsDir() || !strings.EqualFold(ext, ".yaml") && !strings.EqualFold(ext, ".yml") {
			continue
		}
		name := strings.TrimSuffix(file.Name(), ext)
		if from[name] != "" {
			wrong = append(wrong, fmt.Errorf("%s and %s have the same scenario name; rename one of them", from[name], file.Name()))
			continue
		}
		from[name] = file.Name()
		s, digest, err := c.load(ctx, filepath.Join(c.Table, file.Name()))
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		for range c.Seeds {
			plans = append(plans, simPlan{simKey{name, digest, s.Check.String(), s.Seed}, *s})
			s.Seed++
		}
	}
	if len(from) == 0 {
		return nil, fmt.Errorf("there is no scenario (*.yaml or *.yml) in %s", c.Table)
	}
	return plans, errors.Join(wrong...)
}

// simLog is the file of finished runs.
type simLog struct {
	*os.File
	mu   sync.Mutex
	runs map[simKey]*simRun
}

// openSimLog reads what was finished. A line that was being written when the
// program ended is cut off.
func openSimLog(path string) (*simLog, error) {
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	l := &simLog{runs: map[simKey]*simRun{}}
	whole := bytes.LastIndexByte(b, '\n') + 1
	for i, line := range bytes.Split(bytes.TrimSpace(b[:whole]), []byte{'\n'}) {
		r := simRun{Result: &trust.Result{}}
		if len(line) == 0 {
			continue
		}
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w; remove the line to repeat that run", path, i+1, err)
		}
		if r.Statement.State != "" { // runs without one had another publisher
			l.runs[r.key()] = &r
		}
	}
	if l.File, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644); err != nil {
		return nil, err
	}
	return l, l.Truncate(int64(whole))
}

func (l *simLog) has(k simKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runs[k] != nil
}

// add keeps a run.
func (l *simLog) add(r *simRun) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[r.key()] = r
	_, err = l.Write(append(b, '\n'))
	return err
}

// simFigure is a column of the table.
type simFigure struct {
	Name   string `json:"name"`
	of     func(*trust.Result) float64
	lowest bool // the least is the worst
}

func simFigures() []simFigure {
	return []simFigure{
		{"accepted wrong", func(r *trust.Result) float64 { return r.AcceptedWrongRate }, false},
		{"executions", func(r *trust.Result) float64 { return r.ExecutionsPerTask }, false},
		{"released", func(r *trust.Result) float64 { return r.ReleasedShare }, true},
		{"publisher", func(r *trust.Result) float64 { return r.PublisherShare }, false},
		{"publisher per task", func(r *trust.Result) float64 { return r.PublisherWork }, false},
		{"referee", func(r *trust.Result) float64 { return r.RefereeShare }, false},
		{"honest penalized", func(r *trust.Result) float64 { return float64(r.HonestStruck) }, false},
		{"liars penalized", func(r *trust.Result) float64 { return float64(r.LiarsStruck) }, true},
		{"checked", func(r *trust.Result) float64 { return count(r.Statement.Checked()) }, true},
		{"false", func(r *trust.Result) float64 { return count(r.False) }, false},
		{"largest bound", func(r *trust.Result) float64 { return r.BoundMax }, false},
		{"violations", func(r *trust.Result) float64 { return float64(r.BoundViolations) }, false},
		{"finality lag", func(r *trust.Result) float64 { return r.FinalityLag }, false},
		{"seconds", func(r *trust.Result) float64 { return r.Seconds }, false},
	}
}

// count is 1 for true, so that a column's mean is a share of the runs.
func count(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// printSimTable prints a line for each scenario, as Markdown: of each figure the
// worst run, and the mean where it is another. With --json it prints all runs.
func printSimTable(a *terminal.Terminal, plans []simPlan, log *simLog) error {
	if a.JSON {
		runs := []*simRun{}
		for _, p := range plans {
			runs = append(runs, log.runs[p.key])
		}
		a.Print(map[string]any{"ok": true, "runs": runs})
		return nil
	}
	head, rule := "| scenario | check | seeds |", "|---|---|---|"
	for _, f := range simFigures() {
		head, rule = head+" "+f.Name+" |", rule+"---|"
	}
	a.Say("%s\n%s", head, rule)
	for i := 0; i < len(plans); {
		k, n := plans[i].key, 0
		for ; i+n < len(plans) && plans[i+n].key.scenario == k.scenario; n++ {
		}
		line := fmt.Sprintf("| %s | %s | %d |", k.scenario, k.check, n)
		for _, f := range simFigures() {
			worst, sum := 0.0, 0.0
			for j, p := range plans[i : i+n] {
				v := f.of(log.runs[p.key].Result)
				if sum += v; j == 0 || f.lowest && v < worst || !f.lowest && v > worst {
					worst = v
				}
			}
			line += " " + worstAndMean(worst, sum/float64(n)) + " |"
		}
		a.Say("%s", line)
		i += n
	}
	return nil
}

// worstAndMean is a cell: 1.23 (1.21).
func worstAndMean(worst, mean float64) string {
	text := func(v float64) string {
		if v >= 1000 {
			return strconv.FormatFloat(v, 'f', 0, 64)
		}
		return strconv.FormatFloat(v, 'g', 4, 64)
	}
	if text(worst) == text(mean) {
		return text(worst)
	}
	return text(worst) + " (" + text(mean) + ")"
}
