// Package views has right and wrong ways to use a lock. The check must report exactly the lines marked "want".
package views

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

type node struct {
	mu  sync.RWMutex
	now int
}

func (n *node) View(fn func(now int)) {
	n.mu.RLock() // want locks views.node.mu again
	defer n.mu.RUnlock()
	fn(n.now)
}

func (n *node) Now() int {
	n.mu.RLock() // want locks views.node.mu again
	defer n.mu.RUnlock()
	return n.now
}

type viewer interface {
	View(fn func(now int))
	Now() int
}

type server struct {
	node     viewer
	hook     func()
	handlers map[string]func(bool)

	inverted, slow, quick sync.Mutex
}

// New makes the functions below reachable.
func New() any {
	s := &server{node: &node{}}
	s.hook = func() { slog.Info("hook") } // want calls slog.Info
	s.handlers = map[string]func(bool){
		"nap": func(bool) { time.Sleep(1) }, // want calls time.Sleep
	}
	return s
}

func (s *server) view(fn func()) { s.node.View(func(int) { fn() }) }

func each[T any](all []T, fn func(T)) {
	for _, v := range all {
		fn(v)
	}
}

func (s *server) NestedThroughWrapperAndInterface() { s.view(func() { s.node.Now() }) }

func (s *server) FunctionValues() {
	s.view(s.remove)
	s.view(func() { s.hook() })
	s.view(func() { s.handlers["nap"](true) })
	s.view(func() {
		each([]string{"a"}, func(name string) { os.Chdir(name) }) // want calls os.Chdir
		slices.SortFunc([]int{}, func(a, b int) int {
			fmt.Println(a) // want calls fmt.Println
			return a - b
		})
		for range slices.Values([]int{}) {
			os.Getwd() // want calls os.Getwd
		}
	})
}

func (s *server) remove() { os.Remove("x") } // want calls os.Remove

func (s *server) Streams(w io.Writer, e *json.Encoder) {
	s.view(func() {
		w.Write(nil)       // want calls (io.Writer).Write
		fmt.Fprint(w, "x") // want calls fmt.Fprint
		e.Encode(1)        // want calls (*json.Encoder).Encode
		fmt.Fprint(&strings.Builder{}, "x")
	})
}

func (s *server) Waits(c chan int, wg *sync.WaitGroup) {
	s.view(func() {
		defer wg.Wait() // want calls (*sync.WaitGroup).Wait
		c <- 1          // want sends on a channel
		<-c             // want receives from a channel
		select {        // want waits in a select
		case <-c:
		case c <- 1:
		}
		select {
		case <-c:
		default:
		}
		go func() { <-c }()
		wg.Go(func() { <-c })
		close(c)
	})
}

func (s *server) OtherMutexes() {
	s.view(func() {
		s.inverted.Lock()
		s.inverted.Unlock()
		s.slow.Lock()
		s.slow.Unlock()
		s.quick.Lock()
		s.quick.Unlock()
	})
}

func (s *server) ViewsUnderMutex() {
	s.inverted.Lock()
	defer s.inverted.Unlock()
	s.view(func() {})
}

func (s *server) ReadsUnderMutex() {
	s.slow.Lock()
	os.ReadFile("x") // want calls os.ReadFile
	s.slow.Unlock()
}

func (s *server) ReadsOutsideOfLocks() {
	s.quick.Lock()
	s.quick.Unlock()
	os.ReadFile("x")
	each([]string{"a"}, func(name string) { os.ReadFile(name) })
}
