package coordinator

import (
	"os"
	"runtime"
)

// minProcs is the least GOMAXPROCS of a coordinator's process.
const minProcs = 4

// TuneRuntime raises GOMAXPROCS on a small machine, unless the operator has set it. A goroutine that waits for a sync
// keeps its processor until the runtime notices, and a node often syncs its log and two stores at once. With only two
// processors, requests would wait while the cores are idle.
func TuneRuntime() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minProcs {
		runtime.GOMAXPROCS(minProcs)
	}
}
