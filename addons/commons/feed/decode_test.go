package feed

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/carbon"
)

var noon = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

func read(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Each source's own format says how clean power is a minute after noon.
func TestFormats(t *testing.T) {
	now := noon.Add(time.Minute)
	for _, c := range []struct {
		file, place string
		format      carbon.Format
		grams       int
		forecast    bool
		marginal    bool
		to          time.Duration // after noon
	}{
		{"gb.json", "GB", carbon.GB, 212, true, false, 30 * time.Minute},
		{"gb-region.json", "GB-13", carbon.GB, 98, true, false, 30 * time.Minute},
		{"electricitymaps-latest.json", "DE", carbon.ElectricityMaps, 302, false, false, carbon.MaxAge},
		{"electricitymaps-forecast.json", "DE", carbon.ElectricityMaps, 310, true, false, time.Hour},
		{"watttime.json", "CAISO_NORTH", carbon.WattTime, 395, true, true, 5 * time.Minute},
		{"sdk.json", "sydney", carbon.SDK, 1, true, false, time.Hour},
		{"sdk.json", "eastus", carbon.SDK, 65, true, false, 45*time.Minute + 11*time.Second + 510457200*time.Nanosecond},
	} {
		curve, err := Decode(c.format, read(t, c.file), c.place, now)
		if err != nil {
			t.Errorf("%s: %v", c.file, err)
			continue
		}
		s, known := curve.At(now)
		if !known || s.Grams != c.grams || s.Forecast != c.forecast || curve.Marginal != c.marginal || !s.To.Equal(noon.Add(c.to)) {
			t.Errorf("%s: %+v, known %v, marginal %v", c.file, s, known, curve.Marginal)
		}
		if s, known := curve.At(now.Add(carbon.MaxAge + time.Second)); known {
			t.Errorf("%s: what is old still says %+v", c.file, s)
		}
	}
	curve, err := Decode(carbon.GB, read(t, "gb.json"), "GB", now)
	if s, _ := curve.At(noon.Add(-time.Minute)); err != nil || s.Grams != 149 || s.Forecast {
		t.Errorf("what was measured does not go before what was foretold: %+v, %v", s, err)
	}
}

// A file that people keep is read as their programs save it, and each spelling of a time is one.
func TestFilesThatWereSavedAgain(t *testing.T) {
	const clean = `{"Emissions":[{"Location":"DE","Time":"2026-12-20T11:00:00Z","Rating":312,"Duration":"1.12:24:02"},{"Location":"FR","Time":"2026-12-20T11:00:00Z","Rating":40}]}`
	wide := []byte{0xff, 0xfe}
	for _, c := range []byte(clean) {
		wide = append(wide, c, 0)
	}
	for how, text := range map[string]string{
		"clean":                clean,
		"a byte-order mark":    "\ufeff" + clean,
		"UTF-16":               string(wide),
		"a space in times":     strings.ReplaceAll(clean, "T11", " 11"),
		"an offset":            strings.ReplaceAll(clean, "T11:00:00Z", "T16:30:00+0530"),
		"spaces around places": strings.Replace(clean, "DE", " de\u00a0", 1),
	} {
		curve, err := Decode(carbon.SDK, []byte(text), "DE", noon)
		if err != nil || len(curve.Spans) != 1 || curve.Spans[0].Grams != 312 || !curve.Spans[0].To.Equal(noon.Add(35*time.Hour+24*time.Minute+2*time.Second)) {
			t.Errorf("%s: %+v, %v", how, curve.Spans, err)
		}
	}
	_, err := Decode(carbon.SDK, []byte("{\"Emissions\": [\n  {},\n]}"), "DE", noon)
	if err == nil || !strings.Contains(err.Error(), "invalid JSON: line 3: invalid character ']'") {
		t.Errorf("a comma too many: %v", err)
	}
}

// Great Britain's regions stand in a list of one, as its documents say, or without it.
func TestRegionInAList(t *testing.T) {
	text := strings.Replace(string(read(t, "gb-region.json")), `"data":{`, `"data":[{`, 1)
	text = strings.TrimRight(text, "} \n") + "}]}"
	curve, err := Decode(carbon.GB, []byte(text), "GB-13", noon)
	if s, known := curve.At(noon); err != nil || !known || s.Grams != 98 {
		t.Errorf("%+v, %v from %.80s", s, err, text)
	}
}

// What a source gets wrong, or lies about, is refused with the reason.
func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		format carbon.Format
		place  string
		text   string
		want   string
	}{
		"garbage":        {carbon.GB, "GB", "<html>busy</html>", "invalid JSON"},
		"nothing":        {carbon.GB, "GB", "", "invalid JSON"},
		"large":          {carbon.GB, "GB", `{"data":[]` + strings.Repeat(" ", maxAnswer) + "}", "larger than"},
		"deep":           {carbon.SDK, "x", strings.Repeat("[", 1<<20), "too deeply"},
		"empty":          {carbon.GB, "GB", `{"data":[]}`, "no data for today"},
		"of another day": {carbon.GB, "GB", `{"data":[{"from":"2020-12-20T11:30Z","to":"2020-12-20T12:00Z","intensity":{"forecast":1}}]}`, "no data for today"},
		"negative":       {carbon.GB, "GB", `{"data":[{"from":"2026-12-20T11:30Z","to":"2026-12-20T13:00Z","intensity":{"forecast":-5}}]}`, "out of range"},
		"huge":           {carbon.GB, "GB", `{"data":[{"from":"2026-12-20T11:30Z","to":"2026-12-20T13:00Z","intensity":{"forecast":1e300}}]}`, "out of range"},
		"other region":   {carbon.GB, "GB-7", string(read(t, "gb-region.json")), "for region 13, not 7"},
		"other zone":     {carbon.ElectricityMaps, "FR", string(read(t, "electricitymaps-latest.json")), `for "DE", not FR`},
		"from tomorrow":  {carbon.ElectricityMaps, "DE", `{"zone":"DE","carbonIntensity":3,"datetime":"2026-12-20T12:00:00Z","updatedAt":"2026-12-21T12:00:00Z"}`, "clock"},
		"other unit":     {carbon.WattTime, "X", `{"data":[],"meta":{"region":"X","units":"mg"}}`, "the unit"},
		"other grid":     {carbon.WattTime, "PJM", string(read(t, "watttime.json")), `"CAISO_NORTH", not PJM`},
		"nobody's":       {carbon.SDK, "westus", string(read(t, "sdk.json")), "no data for westus"},
		"no format":      {"tea leaves", "GB", "{}", "unknown format"},
	} {
		if curve, err := Decode(c.format, []byte(c.text), c.place, noon); !errors.Is(err, errAnswer) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %+v, %v; want %q", name, curve, err, c.want)
		}
	}
	stale := strings.ReplaceAll(string(read(t, "electricitymaps-latest.json")), "T11:48", "T08:48")
	if c, err := Decode(carbon.ElectricityMaps, []byte(stale), "DE", noon); err != nil {
		t.Error(err)
	} else if s, known := c.At(noon); known {
		t.Errorf("made three hours ago, fetched now: %+v", s)
	}
}

func FuzzDecode(f *testing.F) {
	for i, name := range []string{"gb.json", "gb-region.json", "electricitymaps-latest.json", "electricitymaps-forecast.json", "watttime.json", "sdk.json"} {
		f.Add(read(f, name), uint8(i))
	}
	places := []string{"GB", "GB-13", "DE", "CAISO_NORTH", "eastus"}
	formats := []carbon.Format{carbon.GB, carbon.GB, carbon.ElectricityMaps, carbon.WattTime, carbon.SDK}
	f.Fuzz(func(t *testing.T, b []byte, which uint8) {
		i := int(which) % len(formats)
		c, err := Decode(formats[i], b, places[i], noon)
		if err != nil {
			return
		}
		for i, s := range c.Spans {
			if s.Grams < 0 || s.Grams > carbon.MaxGrams || !s.From.Before(s.To) || i > 0 && c.Spans[i-1].To.After(s.From) {
				t.Fatalf("span %d of %+v", i, c.Spans)
			}
		}
		if hours, known := c.Greenest(noon, 6); known && len(hours) != 6 {
			t.Fatalf("%d of the 6 cleanest hours", len(hours))
		}
	})
}
