//go:build linux

package main

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestASpareLaneOpensOnlyWhileCoresAreIdle(t *testing.T) {
	for _, c := range []struct {
		name      string
		spare     int
		idleCores float64
		want      [3]int32 // checks that have started: at first, after one has ended, and after another has
	}{
		{"a busy machine", 1, 0.1, [3]int32{2, 3, 4}},
		{"an idle machine", 1, 1.5, [3]int32{3, 4, 5}},
		{"--jobs", 0, 1.5, [3]int32{2, 3, 4}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, began := newLanes(2, c.spare), time.Now()
				l.idle = func() time.Duration { return time.Duration(float64(time.Since(began)) * c.idleCores) }
				var started atomic.Int32
				go func() {
					for range 6 {
						l.enter()
						started.Add(1)
					}
				}()
				for _, want := range c.want {
					time.Sleep(time.Minute)
					if got := started.Load(); got != want {
						t.Errorf("%d checks have started, want %d", got, want)
					}
					l.leave()
				}
				l.leave() // lets the sixth check start
			})
		})
	}
}

func TestIdleTimeIsKnown(t *testing.T) {
	if got := idleTime(); got <= 0 {
		t.Errorf("this machine has been idle for %v", got)
	}
}
