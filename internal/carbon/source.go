// Package carbon knows how clean electricity is: how many grams of CO2e a kilowatt-hour costs at a place, from hour to
// hour, as one of several public sources tells it.
//
// What is old is not known, and what is not known is never clean. Yearly averages are there to account with, and make
// no hour a clean one.
//
// It is pure: it does no I/O, reads no clock and draws no random number. The commons add-on fetches the data.
package carbon

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Format is one in which sources tell how clean power is.
type Format string

// The formats.
const (
	GB              Format = "gb"              // api.carbonintensity.org.uk: Great Britain, without a key
	ElectricityMaps Format = "electricitymaps" // most countries, with a key
	WattTime        Format = "watttime"        // most grids, with a user's name and password
	SDK             Format = "sdk"             // a file as the Carbon Aware SDK reads it
)

var formats = []Format{GB, ElectricityMaps, WattTime, SDK}

// Source is who tells how clean power is. The zero value is nobody.
type Source struct {
	Format  Format
	Address string // a URL in place of the format's own, or a file; "": its own
}

// ParseSource reads a format and, behind a space, an address: gb, or sdk /home/me/emissions.json.
func ParseSource(text string) (Source, error) {
	word, address, _ := strings.Cut(strings.TrimSpace(text), " ")
	s := Source{Format(strings.ToLower(word)), strings.TrimSpace(address)}
	switch {
	case word == "":
		return Source{}, nil
	case !slices.Contains(formats, s.Format):
		return s, errors.New("expected gb, electricitymaps, watttime, or sdk followed by a file")
	case s.Format == SDK && s.Address == "":
		return s, errors.New("expected a file, as in: sdk /home/me/emissions.json")
	}
	return s, CheckAddress(s.Address)
}

// String is as ParseSource reads it.
func (s Source) String() string { return strings.TrimSpace(string(s.Format) + " " + s.Address) }

// CheckAddress refuses what could not stand on one line of a settings' file.
func CheckAddress(text string) error {
	odd := func(r rune) bool {
		return r < ' ' || r == '#' || r == 0x7f || r == '\uFFFD' || r == '\u0085' || r == '\uFEFF'
	}
	if text != "" && !strings.ContainsAny(text[:1], "/.\\abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") {
		return errors.New("an address or path must begin with a letter, a dot or a slash")
	}
	if len(text) > 500 || strings.ContainsFunc(text, odd) || strings.Contains(text, ": ") || strings.HasSuffix(text, ":") {
		return errors.New("invalid address or file name; expected https://… or a path")
	}
	return nil
}

// CheckPlace refuses what is no country or grid zone.
func CheckPlace(place string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	if len(place) > 40 || strings.Trim(place, letters) != "" || strings.HasPrefix(place, "-") {
		return fmt.Errorf("expected the source's code for a country or grid zone, such as DE, GB or US-CAL-CISO")
	}
	return nil
}

// What the averages are, and who says so. Their licence is CC BY 4.0.
const (
	AverageYear   = 2023
	AverageSource = "Our World in Data, based on Ember and the Energy Institute"
)

// averages are grams of CO2e per kWh that was produced in a country in AverageYear, over the lives of its power plants,
// by the country's two letters.
//
// From "Carbon intensity of electricity generation", Ember and Energy Institute, with major processing by Our World in
// Data, https://ourworldindata.org/grapher/carbon-intensity-electricity, CC BY 4.0, rounded.
var averages = map[string]int{
	"AR": 354, "AT": 111, "AU": 549, "BA": 600, "BD": 691, "BE": 138, "BG": 335, "BO": 532, "BR": 98, "CA": 170,
	"CH": 35, "CL": 291, "CN": 582, "CO": 260, "CR": 53, "CY": 534, "CZ": 450, "DE": 381, "DK": 152, "EC": 150,
	"EE": 417, "EG": 570, "ES": 174, "FI": 79, "FR": 56, "GB": 238, "GE": 168, "GR": 337, "HR": 205, "HU": 204,
	"IE": 291, "IN": 713, "IR": 655, "IT": 331, "JP": 485, "KE": 70, "KR": 431, "KW": 649, "KZ": 821, "LT": 160,
	"LU": 105, "LV": 123, "MA": 630, "MD": 643, "ME": 417, "MK": 565, "MM": 399, "MN": 775, "MT": 459, "MX": 507,
	"NG": 523, "NL": 268, "NO": 30, "NZ": 113, "OM": 565, "PE": 266, "PH": 611, "PK": 441, "PL": 662, "PT": 166,
	"PY": 24, "QA": 603, "RO": 241, "RS": 636, "RU": 441, "SE": 41, "SG": 471, "SI": 231, "SK": 117, "SV": 271,
	"TH": 550, "TN": 564, "TR": 465, "TW": 642, "US": 369, "UY": 129, "VN": 475, "ZA": 708,
}

// Average is the mean of a place's country in AverageYear. It is to account with, and makes no hour clean.
func Average(place string) (grams int, known bool) {
	country, _, _ := strings.Cut(place, "-")
	grams, known = averages[strings.ToUpper(country)]
	return grams, known
}

// worldAverage is that of all countries in 2022: Ember, Global Electricity Review 2023.
const worldAverage = 436

// Rough is the average of a place's country, or the world's where that is not known, as one of 50, 150, 250 and so on
// up to 650. At least six countries have the same, so what somebody's machine cost does not tell where it is.
func Rough(place string) uint16 {
	grams, known := Average(place)
	if !known {
		grams = worldAverage
	}
	return uint16(min(grams, 699)/100*100 + 50)
}

// MaxAge is for how long an answer counts. After that nothing is known of the power any more.
const MaxAge = 2 * time.Hour

// ClockOff is how far clocks may differ before an answer counts as one from the future.
const ClockOff = 15 * time.Minute

// MaxGrams is more than any power plant emits for a kilowatt-hour.
const MaxGrams = 3000

// WattsPerCore estimates the power of a busy core: one of 12 to 16 that share the 65 W of a desktop CPU.
const WattsPerCore = 5

// Span is a time in which power is equally clean.
type Span struct {
	From, To time.Time
	Grams    int  // CO2e per kWh
	Forecast bool // it was foretold; else it was measured
}

// Curve is how clean power is at a place, from one span to the next.
type Curve struct {
	Place    string    // a country or grid zone
	Source   string    // who says so, for people
	Marginal bool      // of the plants that one more kWh would come from; else of the whole mix
	Made     time.Time // when it was fetched, or made, where the source says that it is older
	Spans    []Span    // in order; no two overlap
}

// fresh reports whether the curve still counts. One from the future does not: some clock is wrong.
func (c *Curve) fresh(now time.Time) bool {
	age := now.Sub(c.Made)
	return age <= MaxAge && age >= -ClockOff
}

// Find is the span at a time, however old the curve is: for planning, not for calling power clean.
func (c *Curve) Find(t time.Time) (Span, bool) {
	i, found := slices.BinarySearchFunc(c.Spans, t, func(s Span, t time.Time) int { return s.From.Compare(t) })
	if !found {
		i--
	}
	if i < 0 || !t.Before(c.Spans[i].To) {
		return Span{}, false
	}
	return c.Spans[i], true
}

// At is how clean power is now. A stale curve knows nothing.
func (c *Curve) At(now time.Time) (s Span, known bool) {
	if !c.fresh(now) {
		return Span{}, false
	}
	return c.Find(now)
}

// dayHours is how many hours are looked at to find the cleanest.
const dayHours = 24

// Greenest are the n cleanest hours of the day that begins with the hour of a time, in their order. They are not known
// unless all of that day is. Where hours are equally clean, the earlier ones are taken.
//
// A day that begins now needs no memory of this morning, and no midnight at which everything is decided anew; where
// each day is like the last, these are n hours of each.
func (c *Curve) Greenest(now time.Time, n int) (hours []time.Time, known bool) {
	if !c.fresh(now) {
		return nil, false
	}
	grams := map[time.Time]int{}
	for i := range time.Duration(dayHours) {
		at := now.Truncate(time.Hour).Add(i * time.Hour)
		if grams[at], known = c.mean(at, now); !known {
			return nil, false
		}
		hours = append(hours, at)
	}
	slices.SortStableFunc(hours, func(a, b time.Time) int { return cmp.Compare(grams[a], grams[b]) })
	hours = hours[:min(max(n, 0), dayHours)]
	slices.SortFunc(hours, time.Time.Compare)
	return hours, true
}

// mean is how clean an hour is. What of it has passed by now may be missing.
func (c *Curve) mean(hour, now time.Time) (grams int, known bool) {
	end, sum, seconds := hour.Add(time.Hour), 0, 0
	for t := hour; t.Before(end); {
		s, found := c.Find(t)
		if !found {
			if !t.Before(now) {
				return 0, false
			}
			if i := slices.IndexFunc(c.Spans, func(s Span) bool { return s.From.After(t) }); i >= 0 && !c.Spans[i].From.After(now) {
				t = c.Spans[i].From
			} else {
				t = now
			}
			continue
		}
		to := s.To
		if end.Before(to) {
			to = end
		}
		length := max(1, int(to.Sub(t)/time.Second))
		sum, seconds, t = sum+s.Grams*length, seconds+length, to
	}
	if seconds == 0 {
		return 0, false
	}
	return (sum + seconds/2) / seconds, true
}

// With is the curve with what a newer one of the same source says. What is older than a day goes.
func (c *Curve) With(newer Curve) Curve {
	newer.Spans = Arrange(slices.Concat(c.Spans, newer.Spans), newer.Made)
	return newer
}

// How far from now spans are kept.
const (
	past   = 25 * time.Hour
	future = 7 * 24 * time.Hour
)

// Arrange sorts spans. Of two that begin at once the later in the list counts; each ends where the next begins.
func Arrange(spans []Span, now time.Time) (out []Span) {
	slices.SortStableFunc(spans, func(a, b Span) int { return a.From.Compare(b.From) })
	for _, s := range spans {
		if !s.To.After(s.From) || s.To.Before(now.Add(-past)) || s.From.After(now.Add(future)) {
			continue
		}
		if n := len(out); n > 0 && out[n-1].From.Equal(s.From) {
			out = out[:n-1]
		}
		if n := len(out); n > 0 && out[n-1].To.After(s.From) {
			out[n-1].To = s.From
		}
		out = append(out, s)
	}
	return out
}
