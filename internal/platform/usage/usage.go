// Package usage tells what processes use of a machine, and what the machine's own host takes away from it, where the
// system says so: on Linux. It reads files under /proc and keeps nothing.
package usage

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// errNotThere is returned where this system does not tell what is asked for.
var errNotThere = errors.New("not available on this system")

// ClockTick is the unit of CPU times in /proc: USER_HZ is 100 on every Linux that Go runs on.
const ClockTick = 10 * time.Millisecond

// Usage is what a process has used so far, and holds now.
type Usage struct {
	CPU      time.Duration // user and system
	Resident int64         // bytes
}

// Machine is how the processors of a machine have spent their time, in ticks.
type Machine struct {
	Stolen uint64 // by the host of a virtual machine
	Idle   uint64 // with nothing to do, or waiting for a disk
	Low    uint64 // by programs at a low priority
	Total  uint64

	// Own is what tasks cost beside Low: the time of this process, and the kernel's for its children that have ended.
	Own uint64
}

// Busy is how long programs had the processors between two readings, all of them together.
func Busy(from, to Machine) time.Duration {
	had := func(m Machine) uint64 { return m.Total - m.Idle - m.Stolen }
	return between(had(from), had(to))
}

// Left is how long the processors had nothing to do between two readings but for programs at a low priority, all of
// them together. What the machine's own host took counts: no program did.
func Left(from, to Machine) time.Duration {
	left := func(m Machine) uint64 { return m.Idle + m.Low + m.Stolen }
	return between(left(from), left(to))
}

// Own is how much Machine.Own grew between two readings.
func Own(from, to Machine) time.Duration {
	return between(from.Own, to.Own)
}

// between returns the time from one reading of a tick counter to the next, or 0 if the kernel has corrected it downwards.
func between(from, to uint64) time.Duration { return time.Duration(to-min(from, to)) * ClockTick }

// Others is how long other programs at an ordinary priority had the processors between two readings.
func Others(from, to Machine) time.Duration {
	had := func(m Machine) time.Duration { return time.Duration(m.Total-m.Idle-m.Stolen-m.Low) * ClockTick }
	return max(had(to)-had(from)-Own(from, to), 0)
}

// OthersPercent is Others as a part of the processors' time.
func OthersPercent(from, to Machine) float64 {
	if to.Total <= from.Total {
		return 0
	}
	return 100 * float64(Others(from, to)/ClockTick) / float64(to.Total-from.Total)
}

// parseUsage reads /proc/PID/stat.
func parseUsage(stat string, pageSize int) (Usage, error) {
	n, err := statFields(stat, 14, 15, 24) // utime, stime, rss
	if err != nil {
		return Usage{}, err
	}
	return Usage{CPU: time.Duration(n[0]+n[1]) * ClockTick, Resident: int64(n[2]) * int64(pageSize)}, nil
}

// ParseOwn reads Machine.Own from /proc/self/stat; 0 where that says nothing.
func ParseOwn(stat string) uint64 {
	n, err := statFields(stat, 14, 15, 17) // utime, stime, cstime
	if err != nil {
		return 0
	}
	return n[0] + n[1] + n[2]
}

// statFields reads some of the fields 3 to 24 of /proc/PID/stat. The second is the program's name, in parentheses, and
// may hold anything.
func statFields(stat string, wanted ...int) ([]uint64, error) {
	_, rest, _ := strings.Cut(stat[max(0, strings.LastIndexByte(stat, ')')):], ")")
	fields := strings.Fields(rest) // from the third on
	if len(fields) < 22 {
		return nil, fmt.Errorf("invalid line %q in /proc/PID/stat", stat)
	}
	n := make([]uint64, len(wanted))
	for i, at := range wanted {
		var err error
		if n[i], err = strconv.ParseUint(fields[at-3], 10, 50); err != nil {
			return nil, fmt.Errorf("field %d of /proc/PID/stat: %w", at, err)
		}
	}
	return n, nil
}

// ParseMachine reads the first line of /proc/stat: user, nice, system, idle, iowait, irq, softirq, steal.
func ParseMachine(stat string) (Machine, error) {
	line, _, _ := strings.Cut(stat, "\n")
	fields := strings.Fields(line)
	if len(fields) < 9 || fields[0] != "cpu" {
		return Machine{}, fmt.Errorf("invalid first line %q in /proc/stat", line)
	}
	var m Machine
	for i, f := range fields[1:9] {
		n, err := strconv.ParseUint(f, 10, 63)
		if err != nil {
			return Machine{}, fmt.Errorf("field %d of /proc/stat: %w", i+1, err)
		}
		m.Total += n
		switch i {
		case 1:
			m.Low = n
		case 3, 4:
			m.Idle += n
		case 7:
			m.Stolen = n
		}
	}
	return m, nil
}
