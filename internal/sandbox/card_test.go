package sandbox_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/gputest"
	"github.com/sheafgrid/sheaf/task"
)

// weights returns the bytes of the seed 0.
func weights(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return b
}

// cardRequest runs testdata/card.c, which begins twice, and computes two products each time.
func cardRequest(t *testing.T, in sandbox.InputFile) sandbox.Request {
	q := request(t, "/in/model", "2", "1")
	q.Module = module(t, "card")
	q.Meter = wasm.TensorMeter
	q.Limits.Tensors = 16 << 20
	q.Inputs = []sandbox.InputFile{in}
	return q
}

func smallModel() sandbox.InputFile { return file("model", string(weights(30_000))) }

func wantSameOnCard(t *testing.T, q sandbox.Request, card offload.Card) {
	t.Helper()
	r := runner(t)
	plain := q
	plain.Checkpoint = nil
	want := run(t, r, plain)
	r.Card = card
	if got := run(t, r, q); got.Exit != 0 || got.Work != want.Work || !reflect.DeepEqual(got.Outputs, want.Outputs) {
		t.Errorf("with a card: %s after %d instructions, %q; without: %d, %q", got.Exit, got.Work, got.Contents, want.Work, want.Contents)
	}
}

func TestACardChangesNoOutcome(t *testing.T) {
	t.Parallel()
	card, large := gputest.Open(t, gputest.Played(gputest.None)), weights(task.PiecesFrom+12345)
	for _, in := range []sandbox.InputFile{smallModel(), file("model", string(large)), inPieces("model", large, new([]int64))} {
		wantSameOnCard(t, cardRequest(t, in), card)
	}
	if s := card.Status(); s.Products != 12 || s.Err != nil {
		t.Errorf("the card computed %d of 12 products: %v", s.Products, s.Err)
	}
}

// Each task has a checkpoint, in which a wrong product would outlive the card.
func TestABadCardChangesNoOutcome(t *testing.T) {
	t.Parallel()
	for fault, want := range map[gputest.Fault]string{
		gputest.Lies: "failed its self-test", gputest.Babbles: "invalid response", gputest.Hangs: "did not respond",
		gputest.Dies: "exited (exit status 3)", gputest.Fails: "fell off", gputest.Pries: "outside of a file",
	} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			q, helper := cardRequest(t, smallModel()), gputest.Played(fault)
			q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(t.TempDir(), "state"), Every: time.Nanosecond}
			if fault == gputest.Hangs {
				helper.Patience = 5 * time.Second
			}
			card := gputest.Open(t, helper)
			wantSameOnCard(t, q, card)
			if err := card.Status().Err; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the card was withdrawn because: %v; want %q", err, want)
			}
		})
	}
}

func TestAWrongOutcomeFromACardDoesNotCount(t *testing.T) {
	t.Parallel()
	q, card := cardRequest(t, smallModel()), gputest.Open(t, gputest.Played(gputest.Lies))
	q.Args[1] = "1"
	wantSameOnCard(t, q, card)
	if s := card.Status(); s.Products != 2 || s.Err == nil {
		t.Errorf("after %d products: %v", s.Products, s.Err)
	}
}

func TestATaskLeavesAFullCard(t *testing.T) {
	t.Parallel()
	card := gputest.Open(t, gputest.Played(gputest.Full))
	wantSameOnCard(t, cardRequest(t, smallModel()), card)
	if s := card.Status(); s.Products != 0 || s.Err != nil {
		t.Errorf("%+v", s)
	}
}

func TestATaskStaysInItsPlace(t *testing.T) {
	t.Parallel()
	r, q := runner(t), cardRequest(t, smallModel())
	r.Card = gputest.Open(t, gputest.Played(gputest.None))
	for _, c := range []struct {
		place    sandbox.Place
		products uint64
	}{{sandbox.OnCPU, 0}, {sandbox.OnCard, 4}} {
		q.Place = c.place
		if o := run(t, r, q); o.Exit != 0 || r.Card.Status().Products != c.products {
			t.Errorf("place %d: %s, and %+v", c.place, o.Exit, r.Card.Status())
		}
	}
	if !r.Card.Status().Open {
		t.Error("the card keeps the weights, but does not say so")
	}
	r.Card.Allow(offload.Always, false, 0)
	if _, err := r.Run(t.Context(), q, nil); !errors.Is(err, offload.ErrLost) || r.Card.Status().Open {
		t.Errorf("on a card that rests: %v, and %+v", err, r.Card.Status())
	}
	r.Card = gputest.Open(t, gputest.Played(gputest.Full))
	if _, err := r.Run(t.Context(), q, nil); !errors.Is(err, offload.ErrFull) {
		t.Errorf("on a full card: %v", err)
	}
}

// The owner takes the card while it loads the weights. The task uses it again if it is back in time.
func TestATaskOutlivesTheLoanOfItsCard(t *testing.T) {
	t.Parallel()
	for back, want := range map[bool]uint64{false: 0, true: 4} {
		card, model := gputest.Open(t, gputest.Played(gputest.None)), inPieces("model", weights(task.PiecesFrom), new([]int64))
		watched := &watchedCard{Lender: card}
		in := model
		in.Piece = func(ctx context.Context, n int64, b []byte) error {
			if len(watched.keys) == 1 {
				card.Allow(offload.Always, false, 0)
				card.Allow(offload.Always, back, 0)
			}
			return model.Piece(ctx, n, b)
		}
		wantSameOnCard(t, cardRequest(t, in), watched)
		if s := card.Status(); s.Products != want || s.Err != nil {
			t.Errorf("back %t: %d products, want %d: %v", back, s.Products, want, s.Err)
		}
	}
}

func TestACardIsNotBlamedForAnInput(t *testing.T) {
	t.Parallel()
	r, missing := runner(t), errors.New("missing")
	r.Card = gputest.Open(t, gputest.Played(gputest.None))
	in := sandbox.InputFile{Path: "model", Size: task.PiecesFrom, Piece: func(context.Context, int64, []byte) error { return missing }}
	if _, err := r.Run(t.Context(), cardRequest(t, in), nil); !errors.Is(err, sandbox.ErrInput) || !errors.Is(err, missing) {
		t.Error(err)
	}
	wantSameOnCard(t, cardRequest(t, smallModel()), r.Card)
	if s := r.Card.Status(); s.Products != 4 || s.Err != nil {
		t.Errorf("%+v", s)
	}
}

// watchedCard notes the key of the first file of each loan.
type watchedCard struct {
	*gpu.Lender
	keys []task.Digest
}

func (c *watchedCard) Borrow(ctx context.Context, t offload.Task) (offload.Loan, error) {
	c.keys = append(c.keys, t.Files[0].Key)
	return c.Lender.Borrow(ctx, t)
}

func TestOnlyInputsOfOneOriginShareWeights(t *testing.T) {
	t.Parallel()
	r, card := runner(t), &watchedCard{Lender: gputest.Open(t, gputest.Played(gputest.None))}
	r.Card = card
	for _, origin := range []string{"a cluster", "a cluster", "another cluster", "", ""} {
		in := smallModel()
		in.Origin = origin
		run(t, r, cardRequest(t, in))
	}
	var first []int // the first loan with the same key
	for _, key := range card.keys {
		first = append(first, slices.Index(card.keys, key))
	}
	if want := []int{0, 0, 0, 0, 4, 4, 6, 6, 8, 8}; !slices.Equal(first, want) {
		t.Errorf("got %v, want %v", first, want)
	}
}

func reloadRequest(t *testing.T, args ...string) sandbox.Request {
	q := request(t, args...)
	q.Module = module(t, "reload")
	q.Meter = wasm.TensorMeter
	q.Limits.Tensors = 1 << 20
	return q
}

// A program whose reload does more than it may begins anew instead.
func TestAProgramInStepsResumesWithItsTensors(t *testing.T) {
	t.Parallel()
	card := gputest.Open(t, gputest.Played(gputest.None))
	for _, engine := range compilers() {
		for _, q := range []sandbox.Request{reloadRequest(t), reloadRequest(t, "print")} {
			for _, lent := range []offload.Card{nil, card} {
				r := runner(t)
				r.Engine = engine
				want := run(t, r, q)
				r.Card = lent
				got, resumed, err := r.RunInterrupted(t.Context(), q, 20*time.Millisecond, nil)
				if err != nil || !resumed || got.Exit != 0 || string(got.Contents[0]) != "20100\n" || got.Work != want.Work || got.Memory != want.Memory {
					t.Errorf("%s %q, resumed %t: %+v, %v; want %+v", engine, q.Args, resumed, got, err, want)
				}
			}
		}
	}
}

func TestNoStepOfABadCardIsSaved(t *testing.T) {
	t.Parallel()
	q := reloadRequest(t)
	q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(t.TempDir(), "state"), Every: time.Millisecond}
	wantSameOnCard(t, q, gputest.Open(t, gputest.Played(gputest.Lies)))
}
