package uplink

import (
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// inspect returns what the kernel knows about a connection.
func inspect(c net.Conn) (socketInfo, error) {
	socket, err := socketOf(c)
	if err != nil {
		return socketInfo{}, err
	}
	var info *unix.TCPInfo
	var queued int // bytes that were written and are not acknowledged
	closed := socket.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			queued, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		}
	})
	if err := errors.Join(closed, err); err != nil {
		return socketInfo{}, err
	}
	// Bytes_retrans would miss the packets that this machine's own queue dropped.
	sent, acked := int64(info.Bytes_sent), int64(info.Bytes_acked)
	inFlight := int64(queued) - int64(info.Notsent_bytes)
	return socketInfo{
		sent: sent, resent: sent - acked - inFlight, acked: acked, pending: queued > 0,
		rtt: time.Duration(info.Rtt) * time.Microsecond, minRTT: time.Duration(info.Min_rtt) * time.Microsecond,
	}, nil
}

// setPacingRate limits a connection to so many bytes a second; 0: no limit. A socket that refuses stays as it is.
func setPacingRate(c net.Conn, rate uint32) {
	value := int(rate)
	if rate == 0 {
		value = -1
	}
	if socket, err := socketOf(c); err == nil {
		_ = socket.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE, value) })
	}
}
