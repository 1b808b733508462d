//go:build !linux

package gate

import "net"

// holdBack does nothing here: see the file for Linux.
func holdBack(net.Conn) {}
