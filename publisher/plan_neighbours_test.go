package publisher_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func fillDown(ids []string) []string {
	for i := 1; i < len(ids); i++ {
		if ids[i] == "none" {
			ids[i] = ids[i-1]
		}
	}
	return ids
}

// cheaply runs a program at a cost that lets thousands of items be tried in another order.
func cheaply(t *testing.T, edit func([]string) []string) publisher.TryTask {
	return func(ctx context.Context, p *publisher.Plan) (publisher.Trial, error) {
		trial, err := onRows(',', 1, edit).try(t)(ctx, p)
		trial.Work /= 1e4
		return trial, err
	}
}

func TestSplitIsRefusedIfItemsDependOnTheirNeighbours(t *testing.T) {
	rounded := func(ids []string) []string {
		for i := range ids {
			ids[i] = fmt.Sprintf("0.5%07d,%s", i%3, ids[i])
		}
		return ids
	}
	// The item that matters lies beyond the parts that are tried, where the job would be cut.
	before := "id\n" + numbered("N\n", 1200)
	after := numbered("9N\n", 50)
	for _, c := range []struct {
		what, item string
		edit       func([]string) []string
		refusal    string
	}{
		{"filling down", "none\n", fillDown, `out.csv loses the line "1299"`},
		{"dropping repeats", "1299\n", slices.Compact[[]string], `out.csv gains the line "1299"`},
		{"rounding by position", "1299\n", rounded, ""},
	} {
		_, err := planSplit(t, "a.csv", before+c.item+after, "chunksize: 24", cheaply(t, c.edit))
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want %q", c.what, err, c.refusal)
		}
	}
}

func TestNothingHidesAGapAtACut(t *testing.T) {
	plain := cheaply(t, fillDown)
	logging := also(plain, "run.log", func(p *publisher.Plan) string { return fmt.Sprint(p.Spec.Seed) })
	limited := func(ctx context.Context, p *publisher.Plan) (publisher.Trial, error) {
		if len(inputsOf(t, p)[0]) > 10_000 {
			return publisher.Trial{Lost: true, Exit: task.ExitOutputLimit}, nil
		}
		return plain(ctx, p)
	}
	for _, c := range []struct {
		what                     string
		chunksize, before, after int
		try                      publisher.TryTask
	}{
		{"parts of another size than the tasks", 100, 900, 50, plain},
		{"a random log", 12, 900, 50, logging},
		{"a sample that exceeds a limit", 12, 900, 4000, limited},
	} {
		text := "id\n" + numbered("N\n", c.before) + "none\n" + numbered("9N\n", c.after)
		_, err := planSplit(t, "a.csv", text, fmt.Sprint("chunksize: ", c.chunksize), c.try)
		if !strings.Contains(fmt.Sprint(err), "depends on those before it") {
			t.Errorf("%s: got %v, want a refusal", c.what, err)
		}
	}
}

func TestFaultsBeyondTheFirstItemsAreFound(t *testing.T) {
	padded := func(ids []string) []string { // as when a column that only late rows have is written for all
		if slices.Contains(ids, "none") {
			for i := range ids {
				ids[i] = "-," + ids[i]
			}
		}
		return ids
	}
	text := "id\n" + numbered("N\n", 5000) + numbered("9N\nnone\n8N\n", 1000)
	for what, edit := range map[string]func([]string) []string{"filling down": fillDown, "a late column": padded} {
		_, err := planSplit(t, "a.csv", text, "chunksize: 13", cheaply(t, edit))
		if !strings.Contains(fmt.Sprint(err), "would not give the result of the whole") {
			t.Errorf("%s: got %v, want a refusal", what, err)
		}
	}
}
