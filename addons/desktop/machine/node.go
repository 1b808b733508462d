package machine

import (
	"cmp"
	"os"
)

// NodeName returns the name of the physical machine, or "" if it is unknown. A container has a host name of its own, so
// the names that Slurm and the user provide come first.
func NodeName() string {
	host, _ := os.Hostname()
	return cmp.Or(os.Getenv("SLURMD_NODENAME"), os.Getenv("SHEAF_NODE_NAME"), host)
}
