package publisher

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/task"
)

// A split is tested before the job starts. The program runs on the first few parts and on all their items together, and
// the joined results must match.

const (
	mostParts  = 8
	testBudget = 30e9  // work after which no more parts are added
	longestRun = 300e9 // work after which a test is given up
	mostSeeds  = 4     // runs that show whether a difference is random

	// A user's chunksize may keep records of several lines together. Parts that are smaller by a multiple of this number
	// are cut at the same places in records of 2, 3, 4 or 6 lines.
	cutPeriod = 12
)

// plan chooses the size of the parts, and tests the split.
func (s *sample[T]) plan(ctx context.Context, pl *planner, p *Plan, most uint64) error {
	if err := s.choosePart(ctx, pl, p, most); err != nil {
		return err
	}
	trial := *p
	trial.WantsContents = true
	t := splitTest[T]{sample: s, planner: pl, job: p, trial: &trial}
	switch {
	case p.Spec.Part < s.count:
		pl.tell("Testing the split on a sample of " + pl.whole.name)
		trial.Spec.Limits.Work = min(p.Spec.Limits.Work, longestRun)
		return t.check(ctx)
	case pl.whole.perTask > 0 && s.count == uint64(len(s.first)) || s.count == 1: // a single task, which has not been tried yet
		trial.Spec.Limits.Work = min(p.Spec.Limits.Work, testBudget)
		_, err := t.part(ctx, s.first)
		return err
	}
	return nil
}

type splitTest[T any] struct {
	*sample[T]
	*planner
	job, trial *Plan
	isSpread   bool // first has items from all over the input
}

// run gives each run a seed of its own, as tasks have.
func (t *splitTest[T]) run(ctx context.Context, items []T) (Trial, error) {
	t.trial.Spec.Seed++
	return t.trySample(ctx, t.trial, func(trial *Plan, _ uint64) (task.Input, error) { return t.input(trial, items) }, 0)
}

// part runs items that a task might get, so it is an error if the program fails.
func (t *splitTest[T]) part(ctx context.Context, items []T) (Trial, error) {
	trial, err := t.run(ctx, items)
	if err != nil || trial.Exit == task.ExitWorkLimit && t.trial.Spec.Limits.Work < t.job.Spec.Limits.Work {
		return trial, err
	}
	return trial, t.failure(ctx, t.job, trial, uint64(len(items)))
}

// firstSize returns the items in the first part. If Sheaf chooses the size of tasks, a cut must be harmless anywhere.
func (t *splitTest[T]) firstSize() int {
	if size := t.whole.perTask; size > 0 {
		return int(min(size, cutPeriod+size%cutPeriod))
	}
	return 1
}

// parts runs the first parts, which grow towards the size of a task while that is cheap. It returns where each one ends.
func (t *splitTest[T]) parts(ctx context.Context) (parts []Trial, ends []int, _ error) {
	size, from, spent := t.firstSize(), 0, 0.
	for from < len(t.first) && len(parts) < mostParts && (len(parts) < 2 || spent < testBudget) {
		to := min(from+size, len(t.first))
		if to < from+size && uint64(to) < t.count { // the rest of this part was not kept
			break
		}
		part, err := t.part(ctx, t.first[from:to])
		if err != nil || part.Lost {
			return parts, ends, err
		}
		parts, ends, from = append(parts, part), append(ends, to), to
		spent += float64(part.Work)
		if larger := size * (cutPeriod + 1); len(parts) > 1 && part.Work*cutPeriod < testBudget && from+larger <= len(t.first) {
			size = min(larger, int(t.job.Spec.Part))
		}
	}
	return parts, ends, nil
}

// check tests the split, and records in the job how its files are joined.
func (t *splitTest[T]) check(ctx context.Context) error {
	if t.Reduce != nil || t.Step != nil && t.Gather == "" {
		_, err := t.part(ctx, t.first[:min(len(t.first), t.firstSize())])
		return cmp.Or(err, t.inconclusive("another program combines the tasks' results"))
	}
	parts, ends, err := t.parts(ctx)
	if err != nil {
		return err
	}
	reason := "this machine cannot run the program, or not quickly enough"
	for n := len(parts); n >= 2; n = (n + 1) / 2 { // together, they may exceed a task's limits
		items := t.first[:ends[n-1]]
		whole, err := t.run(ctx, items)
		if err != nil {
			return err
		} else if !whole.Lost {
			return t.compare(ctx, items, parts[:n], whole)
		}
		reason = "the program does not finish on two parts together"
	}
	return t.untested(reason)
}

// untested refuses a split that could not be tried, unless the user has chosen its parts.
func (t *splitTest[T]) untested(reason string) error {
	if t.whole.perTask > 0 || t.try == nil {
		return t.inconclusive(reason)
	}
	remedy := "set chunksize to the number of " + t.whole.unit + "s for each task"
	if t.whole.guessed {
		remedy += ", and say how many lines its header has, with " + t.headerOption()
	}
	return t.Fail("split", "the split of %s cannot be tested, because %s.\nIf the result for each %s does not depend on the others, %s",
		t.whole.name, reason, t.whole.unit, remedy)
}

// inconclusive warns that the test has shown nothing. A header is then not guessed.
func (t *splitTest[T]) inconclusive(reason string) error {
	text := fmt.Sprintf("the split of %s cannot be tested, because %s", t.whole.name, reason)
	if t.whole.guessed && t.try != nil {
		return t.Fail("split", "%s; say how many lines its header has, with %s", text, t.headerOption())
	}
	t.job.Warnings = append(t.job.Warnings, text+"; make sure that each item's result does not depend on other items")
	return nil
}

func (t *splitTest[T]) compare(ctx context.Context, items []T, parts []Trial, whole Trial) error {
	if err := t.checkFormats(parts, whole); err != nil {
		return err
	}
	// Printed text is the result if there are no files, and it grows with the input. Otherwise it is a log or a summary.
	printed := len(whole.files(false)) == 0 && whole.printedLines() > parts[0].printedLines()
	inputs, tests := [][]T{items}, []join.Test{{Items: len(items), Wholes: []join.Outputs{whole.files(printed)}}}
	for _, part := range parts {
		tests[0].Parts = append(tests[0].Parts, part.files(printed))
	}
	// Unless these were the very tasks of the job, the rest of a file may repeat the sample, or belong before it.
	isSample := t.whole.files == nil && (uint64(len(items)) < t.count || uint64(t.firstSize()) != t.job.Spec.Part)
	var sequels []sequel[T]
	if isSample {
		sequels = append(sequels, sequel[T]{scope: "two copies of %s"})
	}
	if isSample && t.maySpread(len(items)) { // or look quite different
		sequels = append(sequels, sequel[T]{spread(t.spaced, uint64(len(items))), "%s, followed by as many from all over the file"})
	}
	scopes := []string{"%s"}
	for _, next := range sequels {
		input, test, err := t.extend(ctx, items, next.items, whole, printed)
		if err != nil {
			return err
		} else if input != nil {
			inputs = append(inputs, input)
			tests = append(tests, test)
			scopes = append(scopes, next.scope)
		}
	}
	for {
		rules, d := join.Learn(tests)
		if d == nil {
			t.job.Spec.Joins = rules
			break
		}
		test := &tests[d.Test]
		again := Trial{Lost: true}
		var err error
		if len(test.Wholes) < mostSeeds {
			again, err = t.run(ctx, inputs[d.Test])
		}
		if err != nil || again.Lost {
			return cmp.Or(err, t.mismatch(d, len(items), scopes[d.Test]))
		}
		test.Wholes = append(test.Wholes, again.files(printed))
	}
	if tests[0].HasRandomLength() {
		return t.untested("the program writes a random number of lines")
	}
	if isSample && len(tests[0].Wholes) == 1 { // the results are not random
		workPerItem := (float64(whole.Work) - float64(parts[0].Work)) / float64(len(items)-t.firstSize())
		affordable := int(min(float64(len(t.first)), neighbourBudget/max(workPerItem, 1)))
		err := t.checkNeighbours(ctx, t.first[:affordable], printed)
		if err == nil && t.maySpread(affordable) {
			err = t.checkNeighbours(ctx, spread(t.spaced, uint64(affordable)), printed)
		}
		if err != nil {
			return err
		}
	}
	if len(inputs) == 1 || !maps.EqualFunc(tests[0].Wholes[0], tests[0].Parts[0], bytes.Equal) {
		return nil
	}
	if isSummary := len(tests[0].Wholes[0]) == 0 && whole.printedLines() > 0; isSummary || t.isSpread || !t.standsAlone() {
		return t.inconclusive("the sample's later parts add nothing to the files")
	}
	t.first, t.isSpread = spread(t.spaced, uint64(min(len(items), len(t.spaced)))), true // a filter may match only later
	return t.check(ctx)
}

// A sequel follows the sample in a further test.
type sequel[T any] struct {
	items []T    // nil repeats the sample
	scope string // names both in messages, with %s for the sample
}

// extend runs the items that gave the trial once, followed by those of a sequel. It returns no input if the program
// does not finish.
func (t *splitTest[T]) extend(ctx context.Context, items, next []T, once Trial, printed bool) (input []T, test join.Test, err error) {
	items, changed := t.movable(items)
	if changed {
		once, err = t.run(ctx, items)
	}
	if err != nil || once.Lost {
		return nil, test, err
	}
	rest := once
	if next == nil {
		next = items
	} else {
		next, _ = t.movable(next)
		rest, err = t.run(ctx, next)
	}
	if err != nil || rest.Lost {
		return nil, test, err
	}
	input = slices.Concat(items, next)
	both, err := t.run(ctx, input)
	if err != nil || both.Lost {
		return nil, test, err
	}
	parts := []join.Outputs{once.files(printed), rest.files(printed)}
	return input, join.Test{Parts: parts, Wholes: []join.Outputs{both.files(printed)}}, nil
}

// maySpread reports whether items from all over the input may show more than its first n have.
func (t *splitTest[T]) maySpread(n int) bool {
	return !t.isSpread && t.standsAlone() && uint64(n) < t.count
}

// checkFormats refuses to start a job whose gathering would fail at its end.
func (t *splitTest[T]) checkFormats(parts []Trial, whole Trial) error {
	var written []join.Outputs
	for _, part := range parts {
		written = append(written, part.written(false))
	}
	err := join.CheckFormats(written, whole.written(false))
	if err == nil {
		return nil
	}
	if t.Gather == "" {
		warning := fmt.Sprintf("%v; --gather will refuse it, but --out keeps each task's part", err)
		t.job.Warnings = slices.Compact(append(t.job.Warnings, warning)) // a second sample may show it again
		return nil
	}
	return t.Fail("split", "the parts of %s would not give the result of the whole, because %v.\nTo fix this:\n"+
		"  * Write a file that can be joined, and convert it after gathering. Or write one file for each item.\n"+otherRemedies, t.whole.name, err)
}

const otherRemedies = "  * If the file is a log, print it instead, or give it the ending .log.\n" +
	"  * If each task should have results of its own, use split.lines or an input column in a job file."

// standsAlone reports whether each item makes sense without its neighbours. A user's chunksize may keep lines together.
func (t *splitTest[T]) standsAlone() bool { return t.whole.perTask == 0 || join.IsTable(t.whole.name) }

func (t *splitTest[T]) mismatch(d *join.Difference, items int, scope string) error {
	sample := "its first " + terminal.Plural(items, t.whole.unit)
	if t.isSpread {
		sample = "a sample of " + terminal.Plural(items, t.whole.unit)
	}
	return t.Fail("split", "the parts of %s would not give the result of the whole. With %s, %s\nTo fix this:%s\n"+
		"  * Sort, count, number and deduplicate after gathering, not in the program. Seed random numbers for each item.\n"+otherRemedies,
		t.whole.name, fmt.Sprintf(scope, sample), d.Text, t.remedies())
}

// remedies lists the ways in which a file may have been divided wrongly.
func (pl *planner) remedies() string {
	if pl.whole.files != nil {
		return "\n  * Each task gets only some of the files. Handle each by itself, in the order of their sorted paths."
	}
	header := "Tasks get no header."
	if h := pl.whole.header; len(h) > 0 {
		header = fmt.Sprintf("Every task gets the header %q.", clip(string(bytes.TrimSpace(h))))
	}
	return fmt.Sprintf("\n  * %s If that is wrong, give its number of lines, or 0, with %s.\n"+
		"  * If records span several lines, set chunksize to a multiple of their length, or convert them to JSON lines.", header, pl.headerOption())
}

func (pl *planner) headerOption() string {
	if pl.Path == commandLine {
		return "--header N"
	}
	return "split: {file: PATH, header: N}"
}

// written returns the files that a trial wrote, apart from logs, and with printed also its standard output.
func (t Trial) written(printed bool) join.Outputs {
	files := join.Outputs{}
	for k, content := range t.Contents {
		if name := t.Outputs[k].Name; isResultFile(name) || printed && name == task.OutputStdout {
			files[name] = content
		}
	}
	return files
}

// files is like written, but decompresses the files that would be joined.
func (t Trial) files(printed bool) join.Outputs {
	files := t.written(printed)
	for name, content := range files {
		files[name], _ = join.Unzip(name, content) // checkFormats refuses damaged parts
	}
	return files
}

func (t Trial) printedLines() int { return bytes.Count(t.files(true)[task.OutputStdout], []byte("\n")) }
