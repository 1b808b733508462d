package pace_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
)

func TestFirstErrorCancelsTheOtherLoops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, failed := time.Now(), errors.New("failed")
		after := func(d time.Duration, err error) pace.Loop {
			return func(ctx context.Context) error {
				if slept := pace.Sleep(ctx, d); slept != (d <= time.Minute) {
					t.Errorf("Sleep(%s) returned %v", d, slept)
				}
				return err
			}
		}
		err := pace.Together(t.Context(), after(time.Second, nil), after(time.Minute, failed), after(time.Hour, context.Canceled))
		if !errors.Is(err, failed) || time.Since(began) != time.Minute {
			t.Errorf("returned %v after %s", err, time.Since(began))
		}
	})
}
