package gpu_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
	"github.com/sheafgrid/sheaf/lab/gputest"
	"github.com/sheafgrid/sheaf/lab/slow"
)

func TestMain(m *testing.M) {
	gputest.Play()
	os.Exit(m.Run())
}

func borrow(t *testing.T, l *gpu.Lender, room uint64) offload.Loan {
	t.Helper()
	loan, err := l.Borrow(t.Context(), offload.Task{Room: room})
	if err != nil || loan == nil {
		t.Fatal(loan, err, l.Status())
	}
	return loan
}

var emptyList = offload.AppendList(nil, tensor.List{})

func TestTasksShareOneHelper(t *testing.T) {
	t.Parallel()
	l := gputest.Open(t, gputest.Played(gputest.None))
	before := l.Status()
	run := func(list tensor.List, file io.ReaderAt, reply []byte) error {
		loan, err := l.Borrow(t.Context(), offload.Task{Room: sample.Room, Files: []offload.File{{Size: file.(*bytes.Reader).Size(), Content: file}}})
		if err != nil {
			return err
		}
		got, _, err := loan.Run(t.Context(), offload.AppendList(nil, list))
		copy(reply, got)
		return errors.Join(err, loan.End(t.Context()))
	}
	var tasks sync.WaitGroup
	for range 3 {
		tasks.Go(func() {
			if err := sample.SelfTest(run); err != nil {
				t.Error(err)
			}
		})
	}
	tasks.Wait()
	if s := l.Status(); s.Products != 27 || s.Info != before.Info {
		t.Errorf("%+v; before: %+v", s, before)
	}
}

func TestATaskWaitsUntilItsLimitFits(t *testing.T) {
	t.Parallel()
	l := gputest.Open(t, gputest.Played(gputest.None))
	first := borrow(t, l, 2*gputest.Memory)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if loan, err := l.Borrow(short, offload.Task{Room: 1}); loan != nil || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(loan, err)
	}
	_ = first.End(short) // a cancelled task leaves too
	borrow(t, l, gputest.Memory)
}

func TestACardIsNotBlamedForAList(t *testing.T) {
	t.Parallel()
	l := gputest.Open(t, gputest.Played(gputest.None))
	loan := borrow(t, l, 1)
	_, _, err := loan.Run(t.Context(), offload.AppendList(nil, tensor.List{Ops: []tensor.Op{{Code: tensor.Read, A: 7, Rows: 1}}}))
	if !errors.Is(err, tensor.ErrInvalid) || loan.End(t.Context()) != nil || l.Status().Err != nil {
		t.Error(err, l.Status().Err)
	}
}

// Neither an owner who comes back nor a cancelled task waits for a list, and the card is not blamed.
func TestAListCanBeInterrupted(t *testing.T) {
	t.Parallel()
	for _, byOwner := range []bool{true, false} {
		l := gputest.Open(t, gputest.Played(gputest.Hangs))
		loan, process := borrow(t, l, 1), l.Status().Driver
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		time.AfterFunc(200*time.Millisecond, map[bool]func(){true: func() { l.Allow(offload.Always, false, 0) }, false: interrupt}[byOwner])
		if _, _, err := loan.Run(ctx, emptyList); !errors.Is(err, offload.ErrLost) || l.Status().Err != nil {
			t.Fatal(err, l.Status().Err)
		}
		for deadline := time.Now().Add(slow.Patience); runtime.GOOS == "linux"; time.Sleep(time.Millisecond) {
			if _, err := os.Stat("/proc/" + process); err != nil {
				break
			} else if time.Now().After(deadline) {
				t.Fatal("the helper still runs")
			}
		}
		l.Allow(offload.Always, true, 0)
		borrow(t, l, gputest.Memory)
	}
}

func TestAWithdrawnCardWaitsForANewMode(t *testing.T) {
	t.Parallel()
	told := make(chan error, 10)
	l := gpu.NewLender(gputest.Played(gputest.Dies), func(err error) { told <- err })
	defer l.Close()
	lends := func() bool {
		loan, err := l.Borrow(t.Context(), offload.Task{Room: 1})
		return loan != nil || err != nil
	}
	l.Allow(offload.Always, false, 0)
	if lends() {
		t.Fatal("a card is lent before it is allowed")
	}
	l.Allow(offload.Always, true, 0)
	first, second := borrow(t, l, 1), borrow(t, l, 1)
	if _, _, err := first.Run(t.Context(), emptyList); !errors.Is(err, offload.ErrLost) || !errors.Is(second.End(t.Context()), offload.ErrLost) {
		t.Fatal("a task keeps the card:", err)
	}
	l.Allow(offload.Always, false, 0)
	l.Allow(offload.Always, true, 0)
	if lends() || len(told) != 1 {
		t.Fatalf("the card is lent again, or the owner was told %d times", len(told))
	}
	l.Allow(offload.Hardware, true, 0)
	borrow(t, l, 1)
}

func TestHelpersWithoutACard(t *testing.T) {
	t.Setenv(gpu.HelperVariable, filepath.Join(t.TempDir(), "sheaf-gpu"))
	for want, helper := range map[string]gpu.Helper{
		"must be in the same directory as sheaf": {},
		"starting ":                              {Command: []string{filepath.Join(t.TempDir(), "none")}},
		"Played failed its self-test":            gputest.Played(gputest.Broken),
		"sheaf starts this program":              {Command: append(gputest.Played(gputest.None).Command, "protocol-0")},
	} {
		if _, err := helper.Open(t.Context(), offload.Always, 0, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	l, list := gputest.Open(b, gputest.Played(gputest.None)), sample.NewBuilder(1)
	loan, err := l.Borrow(b.Context(), offload.Task{Room: 1 << 20})
	if err != nil {
		b.Fatal(err)
	}
	read := tensor.Op{Code: tensor.Read, A: list.Floats(1, 1), Rows: 1}
	for b.Loop() {
		if _, _, err := loan.Run(b.Context(), offload.AppendList(nil, list.List)); err != nil {
			b.Fatal(err)
		}
		list.Ops = list.Ops[:0]
		for range 700 {
			list.Do(read)
		}
	}
}
