//go:build !linux && !windows

package page

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// peerUser returns the ID of the client's user if that user owns the socket at there, and anybody otherwise.
func peerUser(ctx context.Context, here, there netip.AddrPort) int {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	uid := os.Getuid()
	list := exec.CommandContext(ctx, "/usr/sbin/lsof", "-nPbw", "-Fn", "-a", "-u", strconv.Itoa(uid), fmt.Sprintf("-iTCP:%d", there.Port()))
	out, _ := list.Output() // lsof also fails if it could not inspect some unrelated process
	if strings.Contains(string(out), fmt.Sprintf("\nn%s->%s\n", there, here)) {
		return uid
	}
	return anybody
}
