//go:build !unix

package halt

// shutDownSockets leaves the sockets to the system, which closes them when the process exits.
func shutDownSockets() {}
