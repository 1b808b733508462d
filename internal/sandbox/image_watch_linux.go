package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// family is an image's command and all that it started: every process of the namespace but this one, which is its first.
type family struct {
	*nativeProgram
	root *nativeRoot

	worked time.Duration // the most that was counted
	lost   time.Duration // of it, by processes that nobody waited for
	behind bool          // the last count was lower
	looks  int
}

// member is what the kernel says of a process.
type member struct {
	pid, parent int
	state       byte
	threads     int
	worked      time.Duration // with the children that it has waited for
}

// familyLook is how often the processes are looked at. On one core they cannot take much in between.
const familyLook = 100 * time.Millisecond

// tick is the unit of times in /proc.
const tick = 10 * time.Millisecond

// watch waits for the command's end, and ends all that it started with it. They share their limits.
func (f *family) watch(l task.Limits, life *heartbeat) (nativeEnd, error) {
	f.core.number = int(f.Core)
	ended := f.ended()
	ticker := time.NewTicker(familyLook)
	defer ticker.Stop()
	var wrong error
	for {
		select {
		case begun := <-ended:
			left := f.endAll()
			if !begun {
				return nativeEnd{}, errNotBegun
			}
			if wrong != nil {
				return nativeEnd{}, wrong
			}
			return f.ending(l, left)
		case <-ticker.C:
		}
		members := f.members()
		f.count(members)
		life.work.Store(uint64(f.worked))
		life.apart.Store(int64(f.worked))
		if wrong == nil {
			wrong = f.excess(members, l.Memory)
		}
		if wrong != nil || uint64(f.worked) > l.Work || f.root.relay.over.Load() {
			_ = unix.Kill(-1, unix.SIGKILL)
		} else if to, better := f.core.better(time.Now(), f.worked, anyRuns(members)); better {
			f.move(to)
		}
	}
}

// endAll kills what is left, and returns how many processes that were.
func (f *family) endAll() (left int) {
	for _, m := range f.members() {
		if m.state != 'Z' {
			left++
		}
	}
	_ = unix.Kill(-1, unix.SIGKILL)
	for {
		if _, err := unix.Wait4(-1, nil, unix.WALL, nil); err != nil && !errors.Is(err, unix.EINTR) {
			f.root.relay.done.Wait()
			return left
		}
	}
}

func (f *family) ending(l task.Limits, left int) (nativeEnd, error) {
	work := uint64(max(f.worked, f.finished()+f.lost))
	if f.root.relay.over.Load() && work <= l.Work {
		return nativeEnd{exit: task.ExitOutputLimit, work: work, memory: min(f.seen, l.Memory)}, nil
	}
	end, err := f.nativeProgram.ending(l, work)
	end.left = left
	if end.exit == task.ExitBadCode { // shells end with 127 and the like, and a trap would lose what they said
		end.exit = highestExit
		_, _ = fmt.Fprintf(f.root.stderr, "sheaf: the command ended with exit %d, which counts as %d\n", f.cmd.ProcessState.ExitCode(), highestExit)
	}
	return end, err
}

// members lists the processes, and takes away those that have ended without a parent.
func (f *family) members() (list []member) {
	for _, pid := range f.numbers(".") {
		m, ok := f.member(pid, fmt.Sprint(pid))
		if !ok || pid == os.Getpid() {
			continue
		}
		if m.state == 'Z' && m.parent == os.Getpid() && pid != f.cmd.Process.Pid {
			if gone, _ := unix.Wait4(pid, nil, unix.WNOHANG|unix.WALL, nil); gone == pid {
				continue
			}
		}
		list = append(list, m)
	}
	return list
}

// numbers are the processes or threads that a folder of /proc lists.
func (f *family) numbers(folder string) (list []int) {
	dir, err := f.root.processes.Open(folder)
	if err != nil {
		return nil // it has just ended
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			list = append(list, n)
		}
	}
	return list
}

func (f *family) member(pid int, folder string) (m member, ok bool) {
	text, _ := f.root.processes.ReadFile(folder + "/stat")
	// The name may hold anything. Behind it come state and parent; times are the 12th to 15th, threads the 18th.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 18 {
		return m, false
	}
	number := func(i int) int { n, _ := strconv.Atoi(fields[i]); return n }
	ticks := number(11) + number(12) + number(13) + number(14)
	return member{pid: pid, parent: number(1), state: fields[0][0], threads: number(17), worked: time.Duration(ticks) * tick}, true
}

func anyRuns(members []member) bool {
	for _, m := range members {
		if m.state == 'R' || m.threads > 1 {
			return true
		}
	}
	return false
}

// finished is the processor time of the processes that this one has waited for, without the start of the first.
func (f *family) finished() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &u) // it fails only with wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano() - int64(f.Spent))
}

// count adds up processor time. The kernel forgets that of a process whose parent does not care for it, so a sum that
// stays lower is made up for. One that is lower once has only missed a child on its way to its parent's count.
func (f *family) count(members []member) {
	sum := f.finished() + f.lost
	for _, m := range members {
		sum += m.worked
	}
	if sum >= f.worked {
		f.worked, f.behind = sum, false
		return
	}
	if f.behind && f.worked > 0 {
		f.lost += f.worked - sum
	}
	f.behind = !f.behind
}

// move puts all threads on another core. They stand still meanwhile, or one could start another on the old core.
func (f *family) move(to int) {
	_ = unix.Kill(-1, unix.SIGSTOP)
	defer unix.Kill(-1, unix.SIGCONT)
	const patience = 100 // in milliseconds
	for still, tries := 0, 0; still < 2 && tries < patience; tries++ {
		still++
		for _, m := range f.members() {
			for _, thread := range f.numbers(fmt.Sprint(m.pid, "/task")) {
				_ = pin(thread, to) // it may have ended
				if t, _ := f.member(thread, fmt.Sprint(m.pid, "/task/", thread)); t.state == 'R' {
					still = 0
				}
			}
		}
		if still == 0 {
			time.Sleep(time.Millisecond)
		}
	}
}

// relay carries what an image's programs print to the files that keep it. They get pipes, as in any container: to open
// /dev/stdout would empty a file.
type relay struct {
	pipes []*os.File
	done  sync.WaitGroup
	over  atomic.Bool // more was printed than may be
}

// to returns a pipe that leads to a file.
func (r *relay) to(file *os.File, most uint64) (*os.File, error) {
	from, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	r.done.Go(func() {
		defer from.Close()
		if n, err := io.CopyN(file, from, int64(most)+1); uint64(n) > most || errors.Is(err, unix.ENOSPC) {
			r.over.Store(true)
		}
	})
	r.pipes = append(r.pipes, w)
	return w, nil
}

// handOver leaves the pipes to the program that has them now.
func (r *relay) handOver() (err error) {
	for _, pipe := range r.pipes {
		err = errors.Join(err, pipe.Close())
	}
	return err
}
