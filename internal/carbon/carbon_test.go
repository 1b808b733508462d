package carbon_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/carbon"
)

var noon = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

// day has a value for each hour from noon on.
func day(grams ...int) carbon.Curve {
	c := carbon.Curve{Made: noon}
	for i, g := range grams {
		from := noon.Add(time.Duration(i) * time.Hour)
		c.Spans = append(c.Spans, carbon.Span{From: from, To: from.Add(time.Hour), Grams: g})
	}
	return c
}

func TestGreenest(t *testing.T) {
	grams := slices.Repeat([]int{300}, 24)
	grams[3], grams[20], grams[21] = 100, 90, 200
	for name, c := range map[string]struct {
		curve carbon.Curve
		now   time.Duration // after noon
		n     int
		want  string // hours after noon
		known bool
	}{
		"three":                   {day(grams...), 0, 3, "3 20 21", true},
		"equal ones: the earlier": {day(grams...), 0, 5, "0 1 3 20 21", true},
		"none":                    {day(grams...), 0, 0, "", true},
		"all":                     {day(grams...), 0, 99, "0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23", true},
		"not the whole day":       {day(grams[:23]...), 0, 3, "", false},
		"a later day":             {day(grams...), time.Hour, 3, "", false},
		"stale":                   {day(slices.Repeat(grams, 2)...), 3 * time.Hour, 3, "", false},
	} {
		hours, known := c.curve.Greenest(noon.Add(c.now), c.n)
		var words []string
		for _, h := range hours {
			words = append(words, strings.TrimSuffix(h.Sub(noon).String(), "h0m0s"))
		}
		if got := strings.ReplaceAll(strings.Join(words, " "), "0s", "0"); got != c.want || known != c.known {
			t.Errorf("%s: %q, %v; want %q, %v", name, got, known, c.want, c.known)
		}
	}
	late := day(slices.Repeat([]int{50}, 25)...)
	late.Spans[0].From = noon.Add(40 * time.Minute) // a forecast begins when it is made
	if _, known := late.Greenest(noon.Add(40*time.Minute), 1); !known {
		t.Error("what has passed of this hour need not be known")
	}
}

// A newer answer goes before an older one, and what it does not say stays.
func TestWith(t *testing.T) {
	old, newer := day(1, 2, 3), day(9)
	newer.Spans[0].From, newer.Spans[0].To = noon.Add(time.Hour), noon.Add(2*time.Hour)
	all := old.With(newer)
	for i, want := range []int{1, 9, 3} {
		if s, _ := all.At(noon.Add(time.Duration(i) * time.Hour)); s.Grams != want {
			t.Errorf("hour %d: %d g, want %d", i, s.Grams, want)
		}
	}
}

func TestAverage(t *testing.T) {
	for place, want := range map[string]int{"DE": 381, "gb-13": 238, "US-CAL-CISO": 369, "CAISO_NORTH": 0, "": 0} {
		if got, known := carbon.Average(place); got != want || known != (want > 0) {
			t.Errorf("%s: %d, %v", place, got, known)
		}
	}
}

func TestSources(t *testing.T) {
	for _, text := range []string{"", "gb", "sdk /home/me/my emissions.json", "electricitymaps http://127.0.0.1:99/x?a=b&c"} {
		if s, err := carbon.ParseSource(text); err != nil || s.String() != text {
			t.Errorf("%q is read as %+v, %v", text, s, err)
		}
	}
	for _, text := range []string{"tea leaves", "sdk", "gb |", "gb a: b", "gb x #y", "gb a\nb"} {
		if s, err := carbon.ParseSource(text); err == nil {
			t.Errorf("%q is read as %+v", text, s)
		}
	}
}
