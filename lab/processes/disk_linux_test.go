package processes

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var long = flag.Bool("long", false, "also run the tests that need root")

func TestFrozenDiskBlocksWritesUntilStop(t *testing.T) {
	if !*long {
		t.Skip("needs root; run with -long")
	}
	f := &Cluster{Dir: t.TempDir()}
	defer f.Stop()
	d, err := f.AddDisk("n1")
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Freeze(); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- os.Mkdir(filepath.Join(d.Dir, "blobs"), 0o700) }()
	select {
	case err := <-written:
		t.Fatalf("a write to a frozen disk returned: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	f.Stop()
	if err := <-written; err != nil {
		t.Errorf("the write failed after the thaw: %v", err)
	}
	if err := runTool("mountpoint", d.Dir); err == nil {
		t.Error("the disk is still mounted after Stop")
	}
}

func TestDescriptorLimitCannotBeRaised(t *testing.T) {
	f := &Cluster{Dir: t.TempDir()}
	p := &Process{Name: "limited", Program: "sh", Args: []string{"-c", "ulimit -Sn; ulimit -Hn"}, Descriptors: 77}
	if err := f.Start(p); err != nil {
		t.Fatal(err)
	}
	<-p.Done
	out, err := os.ReadFile(p.Log)
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != "77 77" {
		t.Errorf("soft and hard limit: %q (%v), want 77 77", got, err)
	}
}
