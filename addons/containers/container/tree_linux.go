package container

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// tree is an image's command and its descendants: every process in the namespace except the supervisor.
type tree struct {
	*program

	worked time.Duration // the highest total CPU time so far
	lost   time.Duration // the part of it used by processes that were never waited for
	behind bool          // the last sum was lower than worked
	polls  int

	sharedWork atomic.Int64 // a copy of worked for serveLocks
}

// treePollInterval is how often the supervisor checks a tree. On their few cores, the processes cannot use much between
// two polls.
const treePollInterval = 100 * time.Millisecond

// watch waits for the command to exit, and then kills its descendants. The limits apply to all processes together.
func (t *tree) watch() (child.Result, error) {
	t.placement.own = t.Cores
	locksFailed := make(chan error, 1)
	if t.locks != nil {
		go t.serveLocks(locksFailed)
	}
	ended := t.ended()
	ticker := time.NewTicker(treePollInterval)
	defer ticker.Stop()
	var exceeded error
	for {
		select {
		case begun := <-ended:
			left := t.killAll()
			if !begun {
				return child.Result{}, child.ErrNotStarted
			}
			if refusal, ok := errors.AsType[filters.Refusal](exceeded); ok { // it would be the same on every machine
				_, err := fmt.Fprintln(t.stderr, "sheaf:", refusal)
				return child.Result{Exit: task.ExitUnreachable, Work: min(uint64(t.worked), t.Limits.Work)}, err
			}
			if exceeded != nil {
				return child.Result{}, exceeded
			}
			return t.result(left)
		case exceeded = <-locksFailed:
		case <-t.parent.Saves:
			t.save(t.pause(time.Second, func(int) {}), uint64(t.worked))
			continue
		case <-ticker.C:
		}
		members := t.members()
		t.count(members)
		t.sharedWork.Store(int64(t.worked))
		t.report(uint64(t.worked))
		if exceeded == nil {
			exceeded = t.checkLimits(members)
		}
		if exceeded != nil || uint64(t.worked) > t.Limits.Work || t.relay.over.Load() {
			_ = unix.Kill(-1, unix.SIGKILL)
		} else if t.placement.improve(time.Now(), t.worked, slices.ContainsFunc(members, member.wantsCPU)) {
			t.move()
		}
	}
}

// killAll kills and reaps the remaining processes, and returns how many were still alive, not counting helpers.
func (t *tree) killAll() (left int) {
	_ = unix.Kill(-1, unix.SIGSTOP) // so that they print nothing while they are counted
	for _, m := range t.members() {
		if m.State != 'Z' && !t.isHelper(m) {
			left++
		}
	}
	_ = unix.Kill(-1, unix.SIGKILL)
	for {
		if _, err := unix.Wait4(-1, nil, unix.WALL, nil); err != nil && !errors.Is(err, unix.EINTR) {
			t.relay.done.Wait()
			return left
		}
	}
}

// isHelper reports whether a process is one of those that Python's multiprocessing and joblib start to outlive a script.
func (t *tree) isHelper(m member) bool {
	f, err := t.processes.Open(fmt.Sprint(m.pid, "/cmdline"))
	if err != nil {
		return false
	}
	defer f.Close()
	command := string(reread(f))
	return strings.Contains(command, ".resource_tracker import main") || strings.Contains(command, ".forkserver import main")
}

func (t *tree) result(left int) (child.Result, error) {
	work := uint64(max(t.worked, t.finished()+t.lost))
	if t.relay.over.Load() && work <= t.Limits.Work {
		return child.Result{Exit: task.ExitOutputLimit, Work: work, Memory: min(t.seen, t.Limits.Memory)}, nil
	}
	end, err := t.program.result(work)
	end.Left = left
	if end.Exit == task.ExitBadCode { // shells exit with codes such as 127, and a trap would discard their output
		end.Exit = highestExit
		// This text is part of the result, so it must never be reworded.
		_, _ = fmt.Fprintf(t.stderr, "sheaf: the command ended with exit %d, which counts as %d\n", t.cmd.ProcessState.ExitCode(), highestExit)
	}
	return end, err
}

// members lists the processes, and reaps orphans that have exited.
func (t *tree) members() (list []member) {
	for _, pid := range t.pids(".") {
		m, ok := t.statOf(fmt.Sprint(pid))
		if !ok || pid == os.Getpid() {
			continue
		}
		if m.State == 'Z' && m.Parent == os.Getpid() && pid != t.cmd.Process.Pid {
			if gone, _ := unix.Wait4(pid, nil, unix.WNOHANG|unix.WALL, nil); gone == pid {
				continue
			}
		}
		list = append(list, member{m, pid})
	}
	return list
}

// pids returns the IDs of the processes or threads in a directory of /proc.
func (c *Container) pids(dir string) (list []int) {
	d, err := c.processes.Open(dir)
	if err != nil {
		return nil // the process has just exited
	}
	defer d.Close()
	names, _ := d.Readdirnames(-1)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			list = append(list, n)
		}
	}
	return list
}

// statOf reads the stat file of a process or thread, given its directory in /proc.
func (t *tree) statOf(dir string) (child.Stat, bool) {
	text, _ := t.processes.ReadFile(dir + "/stat")
	return child.ParseStat(text)
}

// member is a process in the tree.
type member struct {
	child.Stat
	pid int
}

// wantsCPU reports whether any thread of the process may be runnable.
func (m member) wantsCPU() bool { return m.State == 'R' || m.Threads > 1 }

// finished returns the CPU time of the processes that the supervisor has reaped, without the launcher's.
func (t *tree) finished() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &u) // it fails only with wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano() - int64(t.Spent))
}

// count updates the total CPU time. The kernel discards the time of a process whose parent does not wait for it, so if
// the sum stays lower, the difference is added back. A sum that is lower only once has just missed a child whose time
// was being transferred to its parent.
func (t *tree) count(members []member) {
	sum := t.finished() + t.lost
	for _, m := range members {
		sum += m.CPU
	}
	if sum >= t.worked {
		t.worked, t.behind = sum, false
		return
	}
	if t.behind && t.worked > 0 {
		t.lost += t.worked - sum
	}
	t.behind = !t.behind
}

// move pins all threads to the placement's cores. They are stopped meanwhile, so that none can start a new thread on the
// old ones.
func (t *tree) move() {
	t.pause(100*time.Millisecond, func(thread int) { _ = unix.SchedSetaffinity(thread, &t.placement.own) }) // it may have exited
	_ = unix.Kill(-1, unix.SIGCONT)
}

// pause stops all processes, and visits their threads until none has been running twice in a row. It reports whether that
// happened in time.
func (t *tree) pause(patience time.Duration, visit func(thread int)) bool {
	_ = unix.Kill(-1, unix.SIGSTOP)
	still := 0
	for tries := patience.Milliseconds(); still < 2 && tries > 0; tries-- {
		still++
		for _, m := range t.members() {
			for _, thread := range t.pids(fmt.Sprint(m.pid, "/task")) {
				visit(thread)
				if s, _ := t.statOf(fmt.Sprint(m.pid, "/task/", thread)); s.State == 'R' {
					still = 0
				}
			}
		}
		if still == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	return still == 2
}
