package web

import (
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Each country has a name, and is on the map at most once; all whose power is known are on it.
func TestCountries(t *testing.T) {
	var on []string
	for _, c := range world(protocol.AnnouncedConcentration{}) {
		for _, tile := range c.Tiles {
			if nameOf(tile.Code) == tile.Code || slices.Contains(on, tile.Code) {
				t.Errorf("%s is on the map of %s without a name, or twice", tile.Code, c.Name)
			}
			on = append(on, tile.Code)
		}
		if len(c.Tiles) == 0 || c.Width%tileSize != 0 {
			t.Errorf("the map of %s is %d wide, with %d countries", c.Name, c.Width, len(c.Tiles))
		}
	}
	for a := 'A'; a <= 'Z'; a++ {
		for b := 'A'; b <= 'Z'; b++ {
			code := string(a) + string(b)
			if real := task.Region(code).Check() == nil; real != (nameOf(code) != code) {
				t.Errorf("%s is a country: %t; its name is %s", code, real, nameOf(code))
			}
			if _, known := carbon.Average(code); known && !slices.Contains(on, code) {
				t.Errorf("%s, %s, is missing on the map", code, nameOf(code))
			}
		}
	}
}

// Nobody learns of fewer than ten machines that they are somewhere.
func TestPlaces(t *testing.T) {
	germany := []protocol.CountryHosts{{Country: "DE", Hosts: 12}}
	for _, k := range []struct {
		name          string
		hosts, unsaid uint64
		want          string
	}{
		{"all are named", 12, 0, "Germany 12"},
		{"too few are left", 21, 5, "Germany 12"},
		{"enough of both", 42, 20, "Germany 12, Elsewhere 10, Not specified 20"},
		{"few are elsewhere", 41, 20, "Germany 12, Elsewhere or not specified 29"},
		{"few say nothing", 31, 9, "Germany 12, Elsewhere or not specified 19"},
		{"numbers that cannot be", 5, 20, "Germany 12"},
	} {
		var got []string
		for _, p := range places(protocol.AnnouncedConcentration{Hosts: k.hosts, Unsaid: k.unsaid, Countries: germany}) {
			got = append(got, p.Name+" "+count(p.Hosts))
		}
		if got := strings.Join(got, ", "); got != k.want {
			t.Errorf("%s: got %q, want %q", k.name, got, k.want)
		}
	}
}
