package driver

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"

	"github.com/sheafgrid/sheaf/addons/gpu"
)

// A confined process reads the system's libraries and writes to its cache, but reaches neither the test's file nor its listeners.
func TestConfine(t *testing.T) {
	if dir := os.Getenv("CONFINED_DIR"); dir != "" {
		tryWalls(t, dir, os.Getenv("CONFINED_ADDRESS"))
		return
	}
	if _, err := landlock.LandlockGetABIVersion(); err != nil {
		t.Skip("this kernel has no Landlock")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	listen := func(network, address string) string {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l.Addr().String()
	}
	listen("unix", filepath.Join(dir, "socket"))
	cmd := exec.Command(os.Args[0], "-test.run=^TestConfine$")
	cmd.Env = []string{gpu.CacheVariable + "=" + t.TempDir(), "CONFINED_DIR=" + dir, "CONFINED_ADDRESS=" + listen("tcp", "127.0.0.1:0")}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func tryWalls(t *testing.T, dir, address string) {
	if err := Confine(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadDir("/usr/lib"); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(os.Getenv(gpu.CacheVariable), "shader"), nil, 0o600); err != nil {
		t.Error(err)
	}
	errorOf := func(_ any, err error) error { return err }
	for what, err := range map[string]error{
		"reading a file":  errorOf(os.ReadFile(filepath.Join(dir, "key"))),
		"making a file":   os.WriteFile(filepath.Join(dir, "new"), nil, 0o600),
		"removing a file": os.Remove(filepath.Join(dir, "key")),
		"TCP":             errorOf(net.Dial("tcp", address)),
		"UDP":             errorOf(net.ListenPacket("udp", "127.0.0.1:0")),
		"a local socket":  errorOf(net.Dial("unix", filepath.Join(dir, "socket"))),
	} {
		if !errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
