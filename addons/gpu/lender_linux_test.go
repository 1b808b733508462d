package gpu_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/lab/gputest"
)

// The fault comes in the middle of a product, after a block of it has gone into C.
func TestFaultsCostNoByte(t *testing.T) {
	for fault, want := range map[gputest.Fault]string{
		gputest.Lies: "incorrectly", gputest.Babbles: "incorrectly", gputest.Hangs: "did not respond within 5 s",
		gputest.Dies: "exited (exit status 3)", gputest.Fails: "fell off the bus",
	} {
		for _, typ := range matrix.Types {
			if fault == gputest.Hangs && typ != matrix.Int8 {
				continue // it takes seconds
			}
			t.Run(string(fault)+"/"+typ.String(), func(t *testing.T) {
				t.Parallel()
				lender := gputest.Played(fault).Lend(gputest.PlayedCard())
				s := open(t, lender)
				for seed := range uint64(2) {
					wantReference(t, s, seed, typ, 100, 130, 200)
				}
				if status := lender.Status(); status.Err == nil || !strings.Contains(status.Err.Error(), want) || status.Products != 0 || status.Speed != 0 {
					t.Errorf("%+v; want %q, no product and no speed", status, want)
				}
				if _, err := lender.Open(t.Context()); err == nil {
					t.Error("the card is lent again")
				}
			})
		}
	}
}

func borrow(t *testing.T, l *gpu.Lender) *gpu.Loan {
	t.Helper()
	loan, err := l.Borrow(t.Context())
	if err != nil || loan == nil {
		t.Fatal(loan, err)
	}
	t.Cleanup(loan.Close)
	return loan
}

var small, large = gpu.Block{M: 64, N: 64, K: 16, Last: true}, gpu.Block{M: 64, N: 64, K: gputest.Large}

func TestOwnersLimits(t *testing.T) {
	var told []error
	l := gpu.NewLender(gputest.Played(gputest.None), func(err error) { told = append(told, err) })
	if loan, err := l.Borrow(t.Context()); loan != nil || err != nil {
		t.Fatal("a card is lent before it is allowed:", err)
	}
	l.Allow(offload.Always, false)
	loan := borrow(t, l)
	for _, allowed := range []bool{false, true, false, true} {
		l.Allow(offload.Always, allowed)
		if offered, computed := loan.Offer() != (gpu.Offer{}), loan.Compute(small); offered != allowed || computed != allowed {
			t.Fatalf("allowed %t: offered %t, computed %t", allowed, offered, computed)
		}
	}
	if s := l.Status(); s.Card != "Played" || s.Products != 2 || s.Speed <= 0 || told != nil {
		t.Fatalf("%+v, and the owner was told %v", s, told)
	}
	if err := loan.Memory.Truncate(0); err == nil {
		t.Error("the shared memory can be shrunk")
	}

	other := borrow(t, l)
	other.Refute() // it has nothing to refute
	other.Compute(small)
	loan.Refute()
	other.Refute()
	if loan.Compute(small) || other.Compute(small) || len(told) != 1 || !errors.Is(told[0], gpu.ErrWrong) {
		t.Errorf("after a wrong block the card computes, or the owner was not told once: %v", told)
	}
}

// An owner who comes back does not wait for a block, and the card is not blamed for it.
func TestNoEndsABlock(t *testing.T) {
	helper := gputest.Played(gputest.Hangs)
	helper.Patience = time.Hour
	l := helper.Lend(gputest.PlayedCard())
	loan := borrow(t, l)
	if !loan.Compute(large) {
		t.Fatal(l.Status())
	}
	defer time.AfterFunc(50*time.Millisecond, func() { l.Allow(offload.Always, false) }).Stop()
	if loan.Compute(large) || l.Status().Err != nil {
		t.Fatal(l.Status())
	}
	if l.Allow(offload.Always, true); !loan.Compute(large) {
		t.Error("the card does not come back:", l.Status())
	}
}

// Tasks do not wait for a helper to start, and a card gets only what it was measured for.
func TestWhereFaster(t *testing.T) {
	card := gputest.PlayedCard()
	card.Types[matrix.Int8].From = 64
	l := gputest.Played(gputest.None).LendWhereFaster(card)
	loan := borrow(t, l)
	if got, want := loan.Offer(), (gpu.Offer{matrix.Int8: {From: 64, Side: 128}}); got != want {
		t.Errorf("it offers %v, want %v", got, want)
	}
	for !loan.Compute(small) {
		if err := l.Status().Err; err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
	for _, b := range []gpu.Block{{Type: matrix.Float32, M: 64, N: 64, K: 16}, {M: 192, N: 64, K: 16}} {
		if loan.Compute(b) || l.Status().Err != nil {
			t.Errorf("%s was not offered: it is computed, or the card is blamed: %v", b, l.Status().Err)
		}
	}

	silent := gpu.Helper{Command: []string{"sh", "-c", "exec sleep 3600"}, Patience: time.Hour}
	if borrow(t, silent.LendWhereFaster(card)).Compute(small) {
		t.Error("a helper computes that has not tested its card")
	}
}
