//go:build !linux

package uplink

import (
	"errors"
	"net"
)

func inspect(net.Conn) (socketInfo, error) { return socketInfo{}, errors.ErrUnsupported }

func setPacingRate(net.Conn, uint32) {}
