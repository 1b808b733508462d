//go:build unix && !linux

package control

import "net"

// userOf does not know: the socket's mode, or its folder's, keeps others off.
func userOf(net.Conn) (uid int, known bool) { return 0, false }
