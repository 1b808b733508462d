// Package metrics counts what a coordinator does, and writes the counts in Prometheus' text format.
//
// A counter is an atomic.Uint64, and a histogram is a few of them: counting takes nanoseconds, allocates nothing and
// never waits. There is no registry: whoever owns a counter keeps it in a struct, and one function writes all of them
// when they are asked for. Labels are written, never stored, so a metric has as many series as that function writes,
// whatever strangers send.
//
// It starts no goroutine and imports nothing but the standard library.
package metrics

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"
)

// buckets is how many bounds a histogram of durations has: 0.1 ms, then each twice the one before, up to 26 s.
const buckets = 19

// firstBound is the smallest bound.
const firstBound = 100 * time.Microsecond

// Durations is a histogram of how long something took. Its zero value is ready.
type Durations struct {
	counts [buckets + 1]atomic.Uint64 // the last: beyond every bound
	nanos  atomic.Uint64
}

// Observe counts one duration.
func (d *Durations) Observe(took time.Duration) {
	k := 0
	for k < buckets && took > firstBound<<k {
		k++
	}
	d.counts[k].Add(1)
	d.nanos.Add(uint64(max(0, took)))
}

// Since counts the time since began.
func (d *Durations) Since(began time.Time) { d.Observe(time.Since(began)) }

// ContentType is that of what a Writer writes.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Writer writes metrics in Prometheus' text format. All series of one metric are written one after the other.
type Writer struct {
	b    bytes.Buffer
	last string
}

// Bytes is what was written.
func (w *Writer) Bytes() []byte { return w.b.Bytes() }

// Counter writes one series of a counter. labels are names and values in turn.
func (w *Writer) Counter(name, help string, value float64, labels ...string) {
	w.head(name, help, "counter")
	w.line(name, value, labels...)
}

// Gauge writes one series of a value that goes up and down.
func (w *Writer) Gauge(name, help string, value float64, labels ...string) {
	w.head(name, help, "gauge")
	w.line(name, value, labels...)
}

// Flag writes a gauge that is 1 or 0.
func (w *Writer) Flag(name, help string, on bool) {
	v := 0.0
	if on {
		v = 1
	}
	w.Gauge(name, help, v)
}

// Durations writes a histogram, in seconds.
func (w *Writer) Durations(name, help string, d *Durations) {
	w.head(name, help, "histogram")
	total := uint64(0)
	for k := range d.counts {
		bound := math.Inf(1)
		if k < buckets {
			bound = float64(firstBound<<k) / 1e9
		}
		total += d.counts[k].Load()
		w.line(name+"_bucket", float64(total), "le", fmt.Sprint(bound))
	}
	w.line(name+"_sum", float64(d.nanos.Load())/1e9)
	w.line(name+"_count", float64(total))
}

// head writes what a metric is, once.
func (w *Writer) head(name, help, kind string) {
	if name == w.last {
		return
	}
	w.last = name
	w.b.WriteString("# HELP " + name + " " + strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(help) + "\n# TYPE " + name + " " + kind + "\n")
}

func (w *Writer) line(name string, value float64, labels ...string) {
	w.b.WriteString(name)
	for i := 0; i+1 < len(labels); i += 2 {
		separator := ","
		if i == 0 {
			separator = "{"
		}
		w.b.WriteString(separator + labels[i] + `="` + strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`).Replace(labels[i+1]) + `"`)
	}
	if len(labels) > 1 {
		w.b.WriteByte('}')
	}
	fmt.Fprintf(&w.b, " %g\n", value)
}
