package processes

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// profileTimeout is enough for a heap profile of many megabytes.
const profileTimeout = 30 * time.Second

// Profile returns a profile of a coordinator in a Profiled cluster. The name may have a query: "goroutine?debug=1".
func (f *Cluster) Profile(p *Process, name string) ([]byte, error) {
	client := *f.HTTP
	client.Timeout = profileTimeout
	return readBody(client.Get("http://" + p.Debug + "/debug/pprof/" + name))
}

// HeapProfile is a Go heap profile in its text format.
type HeapProfile string

// Heap returns the heap profile of a coordinator in a Profiled cluster, after garbage collection.
func (f *Cluster) Heap(p *Process) (HeapProfile, error) {
	// The second collection frees what finalizers and pools released in the first.
	if _, err := f.Profile(p, "heap?gc=1"); err != nil {
		return "", err
	}
	text, err := f.Profile(p, "heap?gc=1&debug=1")
	return HeapProfile(text), err
}

// Live returns the exact size of all live objects, in bytes.
func (h HeapProfile) Live() (size uint64, err error) {
	_, rest, _ := strings.Cut(string(h), "\n# HeapAlloc = ")
	if _, err := fmt.Sscan(rest, &size); err != nil {
		return 0, fmt.Errorf("the heap profile has no HeapAlloc line: %w", err)
	}
	return size, nil
}

// AllocatedBy estimates the bytes of live objects that were allocated in or below functions whose names contain one of
// the given strings. The estimate is close to exact for objects several times larger than the sampling interval.
func (h HeapProfile) AllocatedBy(functions ...string) (uint64, error) {
	header, records, _ := strings.Cut(string(h), "\n")
	_, period, _ := strings.Cut(header, "@ heap/")
	var twiceInterval float64
	if _, err := fmt.Sscan(period, &twiceInterval); err != nil {
		return 0, fmt.Errorf("the heap profile has no sampling interval: %w", err)
	}
	var sum float64
	for record := range strings.SplitSeq(records, "\n\n") {
		var objects, size float64
		if _, err := fmt.Sscanf(record, "%g: %g [", &objects, &size); err != nil || objects == 0 {
			continue
		}
		if slices.ContainsFunc(functions, func(name string) bool { return strings.Contains(record, name) }) {
			sum += size / (1 - math.Exp(-size/objects/(twiceInterval/2))) // divided by the chance of being sampled
		}
	}
	return uint64(sum), nil
}
