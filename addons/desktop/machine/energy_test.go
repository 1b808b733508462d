package machine

import (
	"math"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sheafgrid/sheaf/internal/carbon"
)

// TestEnergy: two chips that drew 60 J while programs had the processors for 10 s, of which tasks
// had 4; then a counter that began anew; then one that only the administrator may read.
func TestEnergy(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	const dir = "sys/class/powercap/intel-rapl"
	sys := fstest.MapFS{
		"proc/stat":          file("cpu 0 0 0 1000 0 0 0 0 0 0"),
		dir + ":0/energy_uj": file("1000000"), dir + ":0/max_energy_range_uj": file("90000000"),
		dir + ":1/energy_uj":   file("5000000"),
		dir + ":0:0/energy_uj": file("7"),                                // the cores of the first one
		dir + ":2/energy_uj":   file("9"), dir + ":2/name": file("psys"), // the whole machine
	}
	e := openEnergy(sys)
	for _, c := range []struct {
		name, stat, first, second string
		cpu                       time.Duration
		joules                    float64
		measured                  bool
	}{
		{"measured", "cpu 300 400 300 2000 0 0 0 0 0 0", "41000000", "25000000", 4 * time.Second, 24, true},
		{"all of it", "cpu 300 500 300 2000 0 0 0 0 0 0", "51000000", "25000000", 4 * time.Second, 10, true},
		{"began anew", "cpu 300 600 300 2000 0 0 0 0 0 0", "1000000", "25000000", time.Second, 40, true},
		{"kept from us", "cpu 300 700 300 2000 0 0 0 0 0 0", "", "", 2 * time.Second, 2 * carbon.WattsPerCore, false},
		{"back again", "cpu 300 800 300 2000 0 0 0 0 0 0", "1000000", "25000000", 2 * time.Second, 2 * carbon.WattsPerCore, false},
		{"and measured", "cpu 300 900 300 2000 0 0 0 0 0 0", "3000000", "25000000", time.Second / 2, 1, true},
	} {
		sys["proc/stat"], sys[dir+":0/energy_uj"], sys[dir+":1/energy_uj"] = file(c.stat), file(c.first), file(c.second)
		if joules, measured := e.Of(c.cpu); math.Abs(joules-c.joules) > 1e-9 || measured != c.measured {
			t.Errorf("%s: %g J, measured %t; want %g, %t", c.name, joules, measured, c.joules, c.measured)
		}
	}
}
