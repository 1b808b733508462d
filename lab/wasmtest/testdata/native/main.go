// Command native is a program that tests run without WebAssembly. Its first argument says what it does.
package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

func main() {
	if len(os.Args) < 2 {
		os.Exit(60)
	}
	n := 0
	if len(os.Args) > 2 {
		n, _ = strconv.Atoi(os.Args[2])
	}
	switch os.Args[1] {
	case "exit":
		os.Exit(n)
	case "look":
		look()
	case "copy":
		copyInputs()
	case "write":
		check(os.WriteFile("/out/"+os.Args[2], []byte("x"), 0o644))
	case "fill":
		fill(os.Args[2])
	case "large":
		check(os.WriteFile("/out/large", make([]byte, n), 0o644))
	case "files":
		for i := range n {
			check(os.WriteFile(fmt.Sprintf("/out/%d", i), nil, 0o644))
		}
	case "hold":
		hold(n)
	case "seal":
		seal(n)
		time.Sleep(time.Hour) // until it is looked at
	case "stretch":
		stretch(n)
	case "loop":
		for {
		}
	case "wake":
		wake()
	case "folder":
		check(os.Mkdir("/out/"+os.Args[2]+"\xff", 0o755))
	case "deep":
		check(os.Chdir("/out"))
		for range 1000 {
			check(os.Mkdir("folder", 0o755))
			check(os.Chdir("folder"))
		}
	case "threads":
		threads(n)
	case "sleep":
		time.Sleep(time.Duration(n) * time.Millisecond)
	case "signal":
		var usual [32]byte // struct sigaction, all zero: what becomes of programs without a runtime
		_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(n), uintptr(unsafe.Pointer(&usual)), 0, 8, 0, 0)
		check(syscall.Kill(os.Getpid(), syscall.Signal(n)))
		time.Sleep(time.Second)
	case "flush": // ends well on SIGTERM, which it sends itself if n is 1
		terminated := make(chan os.Signal, 1)
		signal.Notify(terminated, syscall.SIGTERM)
		if dir, _ := os.Getwd(); dir == "/" { // an executable starts outside its workspace
			check(os.Chdir("/out"))
		}
		check(os.WriteFile("progress", []byte("0.5\n"), 0o644))
		if n == 1 {
			check(syscall.Kill(os.Getpid(), syscall.SIGTERM))
		}
		<-terminated
		fmt.Println("flushed")
	case "lock":
		f, err := os.Create("/tmp/locked")
		check(err)
		check(syscall.FcntlFlock(f.Fd(), syscall.F_SETLKW, &syscall.Flock_t{Type: syscall.F_WRLCK, Len: 1}))
	case "fork":
		fmt.Println(exec.Command("/app", "exit").Run())
	default:
		family(os.Args[1], n)
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(4)
	}
}

// look prints all that a program finds.
func look() {
	fmt.Printf("%q\n%q\n", os.Args, os.Environ())
	name, _ := os.Hostname()
	here, _ := os.Getwd()
	fmt.Println(name, here, os.Getuid(), os.Getpid(), runtime.NumCPU())
	var found []string
	check(fs.WalkDir(os.DirFS("/"), ".", func(path string, _ fs.DirEntry, err error) error {
		found = append(found, path)
		return err
	}))
	fmt.Println(strings.Join(found, " "))
	rest, err := io.ReadAll(os.Stdin)
	fmt.Println(len(rest), "bytes of standard input,", err)
	for _, path := range []string{"/new", "/in/new", "/dev/new", "/app"} {
		_, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
		fmt.Println(err)
	}
	fmt.Println(os.Symlink("/etc", "/out/link"))
}

// copyInputs copies all under /in to /out, by way of /tmp.
func copyInputs() {
	check(fs.WalkDir(os.DirFS("/in"), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile("/in/" + path)
		if err != nil {
			return err
		}
		flat := strings.ReplaceAll(path, "/", "-")
		if err := os.WriteFile("/tmp/"+flat, b, 0o600); err != nil {
			return err
		}
		if b, err = os.ReadFile("/tmp/" + flat); err != nil {
			return err
		}
		return os.WriteFile("/out/"+flat, b, 0)
	}))
}

// fill writes files of a MiB under a folder until there is no room.
func fill(dir string) {
	b := make([]byte, 1<<20)
	for i := 0; ; i++ {
		if err := os.WriteFile(fmt.Sprintf("%s/%d", dir, i), b, 0o644); err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				check(err)
			}
			fmt.Println(i, "files")
			return
		}
	}
}

// hold takes so many MiB of memory, one at a time, and tells when there is none.
func hold(n int) {
	for range n {
		b, err := syscall.Mmap(-1, 0, 1<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
		if err != nil {
			fmt.Println("all gone before", n)
			os.Exit(3)
		}
		touch(b)
	}
}

// seal takes so many MiB and makes each read-only: what cannot be written any more does not count as data.
func seal(n int) {
	for range n {
		b, err := syscall.Mmap(-1, 0, 1<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
		check(err)
		touch(b)
		check(syscall.Mprotect(b, syscall.PROT_READ))
	}
}

// stretch makes a page of its stack so many MiB long, elsewhere: stacks do not count as data. Where that is refused, it
// tries to carry the stack away together with a page of its own below it.
func stretch(n int) {
	const mayMove, fixed, page = 1, 2, 4096
	top := uintptr(unsafe.Pointer(unsafe.StringData(os.Args[0]))) // arguments lie there
	stack := top&^(page-1) - 24*page                              // nothing is here yet
	at, _, errno := syscall.Syscall6(syscall.SYS_MREMAP, stack, page, uintptr(n)<<20, mayMove, 0, 0)
	if errno != 0 {
		fmt.Println("stretching:", errno)
		below := stack&^(1<<27-1) - page
		length, to := stack+page-below, uintptr(1<<36)
		_, _, errno = syscall.Syscall6(syscall.SYS_MMAP, below, page, syscall.PROT_READ, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_FIXED, ^uintptr(0), 0)
		if errno == 0 {
			_, _, errno = syscall.Syscall6(syscall.SYS_MREMAP, below, length, length, mayMove|fixed, to, 0)
		}
		fmt.Println("carrying:", errno)
		return
	}
	touch(unsafe.Slice(*(**byte)(unsafe.Pointer(&at)), n<<20))
}

func touch(b []byte) {
	for k := 0; k < len(b); k += 4096 {
		b[k] = 1
	}
}

// wake does what it can to go on when it is stopped: it sends itself the signal for that, and has timers send it.
func wake() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGCONT)
	for i := range 40 {
		event := [16]int32{2: int32(syscall.SIGCONT)} // struct sigevent: a signal to the process
		var timer int32
		_, _, errno := syscall.RawSyscall(syscall.SYS_TIMER_CREATE, 1, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timer)))
		if errno == 0 {
			each := syscall.Timespec{Nsec: int64(50+3*i) * 1e6}
			times := [2]syscall.Timespec{each, each}
			_, _, _ = syscall.RawSyscall6(syscall.SYS_TIMER_SETTIME, uintptr(timer), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
		}
	}
	for {
		_ = syscall.Kill(os.Getpid(), syscall.SIGCONT)
	}
}

// threads computes on so many of them.
func threads(n int) {
	runtime.GOMAXPROCS(n)
	for range n - 1 {
		go func() {
			for {
			}
		}()
	}
	for {
	}
}
