package sandbox

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyOwnWorkOnACardCountsWhileTheCreditLasts(t *testing.T) {
	for _, c := range []struct{ wait, own, want time.Duration }{
		{time.Hour, 0, time.Hour + time.Minute},
		{time.Hour, 20 * time.Second, time.Hour + 40*time.Second},
		{time.Hour, time.Hour, time.Hour},
		{2 * cardCredit, 0, cardCredit + time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, passed := time.Now(), make(chan time.Duration, 1)
			d := &cardDesk{credit: cardCredit, wall: startWall(time.Minute, func() { passed <- time.Since(began) })}
			done := d.wait()
			time.Sleep(c.wait)
			done(c.own)
			if got := <-passed; got != c.want {
				t.Errorf("%+v: the limit passed after %s", c, got)
			}
		})
	}
}
