package page

import (
	"bufio"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// peerUser returns the ID of the user who owns the socket at there, according to the kernel's tables.
func peerUser(_ context.Context, here, there netip.AddrPort) int {
	if uid, found := userIn("/proc/net/tcp", tableText(there), tableText(here)); found {
		return uid
	}
	// An IPv6 socket can also connect to an IPv4 address.
	if uid, found := userIn("/proc/net/tcp6", tableText(asIPv6(there)), tableText(asIPv6(here))); found {
		return uid
	}
	return anybody
}

func asIPv6(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
}

// userIn finds a connection in a table of the kernel's: number, local, remote, state, queues, timer, retransmits, user.
func userIn(table, from, to string) (uid int, found bool) {
	f, err := os.Open(table)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if c := strings.Fields(lines.Text()); len(c) > 7 && c[1] == from && c[2] == to {
			uid, err := strconv.Atoi(c[7])
			return uid, err == nil
		}
	}
	return 0, false
}

// tableText is an address as the kernel writes it there: words of four bytes, the lowest byte first.
func tableText(a netip.AddrPort) string {
	b := a.Addr().AsSlice()
	for word := range slices.Chunk(b, 4) {
		slices.Reverse(word)
	}
	return fmt.Sprintf("%X:%04X", b, a.Port())
}
