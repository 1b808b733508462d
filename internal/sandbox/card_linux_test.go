package sandbox_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/gputest"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// products runs testdata/card.c: two products of each type, each of four blocks.
func products(t *testing.T) sandbox.Request {
	q := request(t, "2")
	q.Module, q.Meter, q.Limits.Memory = module(t, "card"), wasm.NewestMeter, 4<<20
	return q
}

// wantSameOnCard compares a run with a card to one without. The first one leaves machine code, so that the second is
// born with both of its files.
func wantSameOnCard(t *testing.T, r sandbox.Runner, q sandbox.Request, card *gpu.Lender) offload.Status {
	t.Helper()
	want := run(t, r, products(t))
	r.Card = card
	if got := run(t, r, q); got.Exit != 0 || got.Work != want.Work || !reflect.DeepEqual(got.Outputs, want.Outputs) {
		t.Errorf("%v with a card: %s after %d instructions, %q; without: %d, %q", r.Engine, got.Exit, got.Work, got.Contents, want.Work, want.Contents)
	}
	return card.Status()
}

func TestProgramsOnLavapipe(t *testing.T) {
	slow.Test(t)
	gputest.Lavapipe(t)
	t.Setenv(gpu.TryFloatsVariable, "1")
	helper, r := gputest.Build(t), runner(t)
	for _, r.Engine = range sandbox.Engines() {
		if s := wantSameOnCard(t, r, products(t), helper.Lend(gputest.PlayedCard())); s.Products != 6 || s.Err != nil {
			t.Errorf("%v: the card computed %d of 6 products: %v", r.Engine, s.Products, s.Err)
		}
	}
}

func TestABadCardChangesNoOutcome(t *testing.T) {
	t.Parallel()
	for fault, want := range map[gputest.Fault]string{
		gputest.Lies: "incorrectly", gputest.Babbles: "incorrectly", gputest.Hangs: "did not respond", gputest.Dies: "exited", gputest.Fails: "fell off",
	} {
		t.Run(string(fault), func(t *testing.T) {
			q, helper := products(t), gputest.Played(fault)
			if fault == gputest.Hangs {
				q.Limits.Wall = 4000 // shorter than the wait for the helper
			}
			if s := wantSameOnCard(t, runner(t), q, helper.Lend(gputest.PlayedCard())); s.Err == nil || !strings.Contains(s.Err.Error(), want) {
				t.Errorf("the card was dropped because: %v; want %q", s.Err, want)
			}
		})
	}
}

func TestNoHelperStartsUnlessTheCardIsAsked(t *testing.T) {
	missing := gpu.Helper{Command: []string{"/nonexistent"}} // starting it would drop the card
	r, resting := runner(t), missing.Lend(gputest.PlayedCard())
	resting.Allow(offload.Always, false)
	if s := wantSameOnCard(t, r, products(t), resting); s.Err != nil {
		t.Error("against the owner's limits:", s.Err)
	}
	r.Card = missing.Lend(gputest.PlayedCard())
	if run(t, r, request(t, "args")); r.Card.Status().Err != nil {
		t.Error("for a program without products:", r.Card.Status().Err)
	}
}
