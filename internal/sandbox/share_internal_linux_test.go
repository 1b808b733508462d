package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A child runs the kept file's own pages, and has neither the file open nor a mapping through which it could change it.
func TestSharedCodeIsMappedPrivately(t *testing.T) {
	t.Parallel()
	r := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Engine: EngineCompiler, Code: testCodeCache(t, 1<<30)}
	if _, err := r.Run(t.Context(), *testRequest(t, "exit", "0"), nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var maps []byte
	var hidden error
	_, err := r.Run(ctx, *testRequest(t, "loop"), func(Progress) {
		if ctx.Err() != nil {
			return
		}
		defer cancel()
		child := fmt.Sprint("/proc/", childOf(t, t.Name()))
		maps, hidden = os.ReadFile(child + "/maps")
		files, _ := filepath.Glob(child + "/fd/*")
		for _, file := range files {
			if to, _ := os.Readlink(file); strings.Contains(to, r.Code.dir) {
				t.Errorf("%s is open", to)
			}
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if hidden != nil {
		t.Skip("only root can look into a child:", hidden)
	}
	var modes []string
	for line := range strings.Lines(string(maps)) {
		if strings.Contains(line, r.Code.dir) {
			modes = append(modes, strings.Fields(line)[1])
		}
	}
	want := "r-xp"
	if disk := new(unix.Statfs_t); unix.Statfs(r.Code.dir, disk) == nil && disk.Flags&unix.ST_NOEXEC != 0 {
		want = "r--p"
	}
	if !slices.Contains(modes, want) || strings.Contains(strings.Join(modes, ""), "s") {
		t.Errorf("it is mapped as %v, want %s and nothing shared", modes, want)
	}
}
