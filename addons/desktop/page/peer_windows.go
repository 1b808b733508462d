package page

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

const sameUser = 0 // stands for the client's own user, because Windows has no numeric user IDs

var getExtendedTCPTable = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetExtendedTcpTable")

// tcpLayout gives the sizes and offsets in a MIB_TCPROW_OWNER_PID or MIB_TCP6ROW_OWNER_PID. Both end with a process ID.
type tcpLayout struct{ family, size, local, localPort, remote, remotePort int }

// peerUser returns sameUser if a process of the client's user owns the socket at there, and anybody otherwise.
func peerUser(_ context.Context, here, there netip.AddrPort) int {
	l := tcpLayout{family: windows.AF_INET, size: 24, local: 4, localPort: 8, remote: 12, remotePort: 16}
	if here.Addr().Is6() {
		l = tcpLayout{family: windows.AF_INET6, size: 56, local: 0, localPort: 20, remote: 24, remotePort: 44}
	}
	endpoint := func(address, port []byte) netip.AddrPort {
		ip, _ := netip.AddrFromSlice(address[:here.Addr().BitLen()/8]) // the length is valid
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
	}
	for row := range slices.Chunk(l.rows(), l.size) {
		matches := endpoint(row[l.local:], row[l.localPort:]) == there && endpoint(row[l.remote:], row[l.remotePort:]) == here
		if matches && isOwnProcess(binary.LittleEndian.Uint32(row[l.size-4:])) {
			return sameUser
		}
	}
	return anybody
}

// rows returns the system's table of TCP connections, or nil if it is unavailable.
func (l tcpLayout) rows() []byte {
	const ownerPIDConnections = 4 // TCP_TABLE_OWNER_PID_CONNECTIONS
	size := uint32(16 << 10)
	for range 4 { // a failed call sets the size, but the table may keep growing
		size *= 2
		table := make([]byte, size)
		status, _, _ := getExtendedTCPTable.Call(uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, uintptr(l.family), ownerPIDConnections, 0)
		if status == 0 {
			return table[4:][:int(binary.LittleEndian.Uint32(table))*l.size]
		}
		if windows.Errno(status) != windows.ERROR_INSUFFICIENT_BUFFER {
			break
		}
	}
	return nil
}

// isOwnProcess reports whether a process runs as the client's user.
func isOwnProcess(pid uint32) bool {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid)
	if err != nil {
		return false
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var token windows.Token
	if err := windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token); err != nil {
		return false
	}
	defer token.Close()
	theirs, err := token.GetTokenUser()
	if err != nil {
		return false
	}
	ours, err := windows.GetCurrentProcessToken().GetTokenUser()
	return err == nil && ours.User.Sid.Equals(theirs.User.Sid)
}
