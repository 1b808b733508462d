//go:build linux

package main

import (
	"fmt"
	"os"
	"time"
)

// idleWindow is how long the running checks must leave half a core idle before another one joins them.
const idleWindow = 5 * time.Second

// lanes limits how many checks run at a time. Some checks use every core, and others mostly wait, so one more may start
// while the machine has time to spare. Only leave may be called from several goroutines.
type lanes struct {
	usual, spare int
	idle         func() time.Duration // see idleTime
	running      int
	ended        chan struct{}
}

func newLanes(usual, spare int) *lanes {
	return &lanes{usual: usual, spare: spare, idle: idleTime, ended: make(chan struct{}, usual+spare)}
}

// enter waits until another check may start.
func (l *lanes) enter() {
	for l.running >= l.usual {
		before := l.idle()
		select {
		case <-l.ended:
			l.running--
		case <-time.After(idleWindow):
			if l.running < l.usual+l.spare && l.idle()-before >= idleWindow/2 {
				l.running++
				return
			}
		}
	}
	l.running++
}

// leave reports that a check has ended.
func (l *lanes) leave() { l.ended <- struct{}{} }

// idleTime returns how long all cores together have been idle, or 0 if the system does not say.
func idleTime() time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ
	var user, nice, system, idle time.Duration
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d", &user, &nice, &system, &idle)
	return idle * tick
}
