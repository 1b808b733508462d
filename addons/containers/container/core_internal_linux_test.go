package container

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestProgramsMoveOnlyToAnIdleCore(t *testing.T) {
	const passed = 100 * time.Millisecond
	before := map[int]time.Duration{0: time.Hour, 1: time.Minute}
	for _, c := range []struct {
		own, other time.Duration // idle since then
		move       bool
	}{
		{0, passed, true},
		{0, passed / 4, false},  // it is busy, too
		{passed, passed, false}, // the programs were held, or waited
	} {
		after := map[int]time.Duration{0: time.Hour + c.own, 1: time.Minute + c.other}
		if _, to, move := idleCore(before, after, &unix.CPUSet{1}, passed); move != c.move || move && to != 1 {
			t.Errorf("%+v: to %d, %t", c, to, move)
		}
	}
}
