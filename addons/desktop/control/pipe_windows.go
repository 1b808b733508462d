package control

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/Microsoft/go-winio"
	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// seedFile holds the random part of the pipe's name. All users of a PC share one namespace of pipes, so another user
// could occupy a predictable name.
const seedFile = "control.pipe"

// foreignAdvice follows ErrForeign, and is followed by the data directory.
const foreignAdvice = "only that user can control it. Sign in as that user, or choose a data directory other than"

// pipeName returns the name of a data directory's pipe. It depends on the directory's file ID, which is the same for
// every spelling of the path, and different for a copy.
func pipeName(dir string, seed []byte) (string, error) {
	f, err := os.Open(dir)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var id windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &id); err != nil {
		return "", fmt.Errorf("identifying %s: %w", dir, err)
	}
	return fmt.Sprintf(`\\.\pipe\sheaf-%x`, sha256.Sum256(fmt.Append(nil, id.VolumeSerialNumber, id.FileIndexHigh, id.FileIndexLow, seed))), nil
}

// Listen opens the pipe of a data directory whose lock the caller holds. Only the current user can connect to it, and
// only from this machine.
func Listen(dir string) (net.Listener, error) {
	me, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return listen(dir, fmt.Sprintf("O:%[1]sD:P(A;;GA;;;%[1]s)", me.User.Sid))
}

// listen opens the pipe with the given security descriptor.
func listen(dir, descriptor string) (net.Listener, error) {
	seed := []byte(rand.Text())
	name, err := pipeName(dir, seed)
	if err != nil {
		return nil, err
	}
	listener, err := winio.ListenPipe(name, &winio.PipeConfig{SecurityDescriptor: descriptor, InputBufferSize: 64 << 10, OutputBufferSize: 64 << 10})
	if err != nil {
		return nil, err
	}
	// go-winio reserves the name with an instance that it never serves. Windows reports that instance as busy, but Wine
	// would hand it to the first caller, so use it up.
	if f, err := os.OpenFile(name, os.O_RDWR, 0); err == nil {
		_ = f.Close()
	}
	if err := fsutil.Save(filepath.Join(dir, seedFile), seed, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return listener, nil
}

// dial connects to the client of a data directory. It sends nothing to a pipe that another user has created, and the
// pipe's server cannot impersonate the caller.
func dial(ctx context.Context, dir string) (net.Conn, error) {
	var seed []byte
	err := fsutil.RetryIfBusy(func() (err error) { // a starting client may be renaming the file
		seed, err = fsutil.ReadRegular(filepath.Join(dir, seedFile), 64)
		return err
	})
	if err != nil {
		return nil, err
	}
	name, err := pipeName(dir, seed)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // net/http lets a dial outlive its request
	defer cancel()
	c, err := winio.DialPipeContext(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := checkOwner(c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// checkOwner returns fs.ErrPermission unless the current user owns the pipe. Only an administrator can create an object
// in another user's name.
func checkOwner(c net.Conn) error {
	pipe, ok := c.(interface{ Fd() uintptr })
	if !ok {
		return errors.New("the pipe has no handle")
	}
	descriptor, err := windows.GetSecurityInfo(windows.Handle(pipe.Fd()), windows.SE_KERNEL_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return fmt.Errorf("checking who owns the pipe: %w", err)
	}
	me, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	if owner, _, err := descriptor.Owner(); err != nil || owner == nil || !owner.Equals(me.User.Sid) {
		return fs.ErrPermission
	}
	return nil
}
