package soak

import (
	"net/http"
	"net/http/httptest"
	"net/http/pprof"
	"runtime"
	"testing"

	"github.com/sheafgrid/sheaf/lab/processes"
)

//go:noinline
func fillCache(chunks int) (cache [][]byte) {
	for range chunks {
		cache = append(cache, make([]byte, 1<<20))
	}
	return cache
}

// This process stands in for a coordinator, so the check reads a real heap profile.
func TestHeapCheckTellsLeaksFromCaches(t *testing.T) {
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = heapSampling
	server := httptest.NewServer(http.HandlerFunc(pprof.Index))
	defer server.Close()
	cluster, self := &processes.Cluster{HTTP: server.Client()}, &processes.Process{Debug: server.Listener.Addr().String()}
	measure := func(t *testing.T) (r Resources) {
		heap, err := cluster.Heap(self)
		if err == nil {
			r.Heap, r.Caches, err = splitHeap(heap, []string{"/soak.fillCache+"})
		}
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	fiveMinutes, hour := Growth{Jobs: 100, Stages: 300, Hosts: 650, Outputs: 12_000}, Growth{Jobs: 480, Stages: 1500, Hosts: 6700, Outputs: 58_000}
	for _, c := range []struct {
		name          string
		growth        Growth
		cached, other int // MiB
		ok            bool
	}{
		{"full caches", Growth{}, 40, 0, true},
		{"a cache without a bound", hour, 72, 0, false},
		{"a leak smaller than the empty caches", fiveMinutes, 0, 16, false},
		{"80 bytes for each stored output", hour, 40, 5, true},
		{"200 bytes for each upload", hour, 40, 48, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			limit := allowance(measure(t), c.growth)
			cache, rest := fillCache(c.cached), make([]byte, c.other<<20+c.growth.Stages*heapPerStage)
			if got := measure(t); got.within(limit) != c.ok {
				t.Errorf("measured %s; the limits are %s; want ok = %v", got, limit, c.ok)
			}
			runtime.KeepAlive(cache)
			runtime.KeepAlive(rest)
		})
	}
}
