package feed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
)

// errAnswer is wrapped by every refusal of what a source said.
var errAnswer = errors.New("invalid data from the source")

// maxAnswer bounds an answer, in bytes. The longest real ones have a tenth of that.
const maxAnswer = 4 << 20

// maxDepth is how deep an answer may nest. Real ones need five.
const maxDepth = 16

// formats has the name of each format, for people, and its decoder.
var formats = map[carbon.Format]struct {
	name   string
	decode func(b []byte, c *carbon.Curve) error
}{
	carbon.GB:              {"GB Carbon Intensity", decodeGB},
	carbon.ElectricityMaps: {"Electricity Maps", decodeElectricityMaps},
	carbon.WattTime:        {"WattTime", decodeWattTime},
	carbon.SDK:             {"Carbon Aware SDK file", decodeSDK},
}

// gbRegion is the number of one of Great Britain's regions: 13 of GB-13, 0 of GB.
func gbRegion(place string) int {
	_, number, _ := strings.Cut(place, "-")
	n, _ := strconv.Atoi(number) // 0 is the whole country
	return n
}

// Decode reads an answer that was fetched at a time, for a place. It refuses one that is too large, is for another
// place, has a value that no power plant reaches, or comes from the future.
func Decode(f carbon.Format, b []byte, place string, fetched time.Time) (carbon.Curve, error) {
	format, known := formats[f]
	if !known {
		return carbon.Curve{}, fmt.Errorf("%w: %s: unknown format", errAnswer, f)
	}
	c := carbon.Curve{Place: place, Source: format.name, Made: fetched}
	b, err := text(b)
	if err == nil {
		err = format.decode(b, &c)
	}
	if err == nil && c.Made.After(fetched.Add(carbon.ClockOff)) {
		err = fmt.Errorf("the data is dated %s, but the time is now %s: either the source's clock or this machine's is wrong", c.Made.UTC().Format(time.RFC3339), fetched.UTC().Format(time.RFC3339))
	}
	if err == nil {
		if c.Made.After(fetched) {
			c.Made = fetched
		}
		if c.Spans = carbon.Arrange(c.Spans, fetched); len(c.Spans) == 0 {
			err = errors.New("no data for today or the coming days")
		}
	}
	if err != nil {
		return carbon.Curve{}, fmt.Errorf("%w: %s: %w", errAnswer, format.name, err)
	}
	return c, nil
}

// text is an answer, or a saved file, as JSON. It is checked for size and depth first.
func text(b []byte) ([]byte, error) {
	if len(b) > maxAnswer {
		return nil, fmt.Errorf("the response is larger than %d bytes", maxAnswer)
	}
	b, err := textfile.Decode(b)
	if err != nil {
		return nil, err
	}
	depth, quoted := 0, false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			if depth++; depth > maxDepth {
				return nil, errors.New("the JSON is nested too deeply")
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	var wrong *json.SyntaxError
	if err := json.Unmarshal(b, new(json.RawMessage)); errors.As(err, &wrong) {
		return nil, fmt.Errorf("invalid JSON: line %d: %w", 1+bytes.Count(b[:wrong.Offset], []byte("\n")), err)
	}
	return b, nil
}

func addSpan(c *carbon.Curve, from, to time.Time, value *float64, scale float64, forecast bool) error {
	if value == nil {
		return nil // many sources leave out what they do not know yet
	}
	grams := math.Round(*value * scale)
	if !(grams >= 0 && grams <= carbon.MaxGrams) {
		return fmt.Errorf("%g g of CO2e per kWh is out of range", grams)
	}
	c.Spans = append(c.Spans, carbon.Span{From: from, To: to, Grams: int(grams), Forecast: forecast})
	return nil
}

// endSpans ends spans of which only the beginning is known where the next begins; alone is for a single one.
func endSpans(c *carbon.Curve, alone time.Duration) {
	slices.SortStableFunc(c.Spans, func(a, b carbon.Span) int { return a.From.Compare(b.From) })
	for i := range c.Spans {
		s := &c.Spans[i]
		switch {
		case s.To.After(s.From):
		case i+1 < len(c.Spans):
			s.To = c.Spans[i+1].From
		case i > 0:
			s.To = s.From.Add(min(s.From.Sub(c.Spans[i-1].From), time.Hour))
		default:
			s.To = s.From.Add(alone)
		}
	}
}

// moment is a time as sources write it: without seconds, or without a zone, which then is UTC.
type moment time.Time

// UnmarshalText reads 2026-10-18T02:00Z, 2021-01-01 00:00:01, and what every program reads.
func (m *moment) UnmarshalText(b []byte) error {
	text := strings.Replace(string(b), " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05"} {
		if t, err := time.Parse(layout, text); err == nil {
			*m = moment(t.UTC())
			return nil
		}
	}
	return fmt.Errorf("%.40q is not a valid time", b)
}

// halfHour is Great Britain's.
type halfHour struct {
	From, To  moment
	Intensity struct{ Forecast, Actual *float64 }
}

// decodeGB reads api.carbonintensity.org.uk: half-hours of the country, or of one of its regions.
func decodeGB(b []byte, c *carbon.Curve) error {
	var in struct{ Data json.RawMessage }
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	if bytes.HasPrefix(in.Data, []byte("{")) {
		in.Data = slices.Concat([]byte("["), in.Data, []byte("]"))
	}
	var half []halfHour
	var regions []struct { // whose half-hours stand one level deeper, in a list of one or without it
		RegionID int
		Data     []halfHour
	}
	if err := json.Unmarshal(in.Data, &regions); err != nil {
		return err
	}
	if len(regions) == 1 && regions[0].Data != nil {
		if want := gbRegion(c.Place); regions[0].RegionID != want {
			return fmt.Errorf("the data is for region %d, not %d", regions[0].RegionID, want)
		}
		half = regions[0].Data
	} else if err := json.Unmarshal(in.Data, &half); err != nil {
		return err
	}
	for _, h := range half {
		value, forecast := h.Intensity.Actual, false
		if value == nil {
			value, forecast = h.Intensity.Forecast, true
		}
		if err := addSpan(c, time.Time(h.From), time.Time(h.To), value, 1, forecast); err != nil {
			return err
		}
	}
	return nil
}

// decodeElectricityMaps reads its latest hour, or its forecast.
func decodeElectricityMaps(b []byte, c *carbon.Curve) error {
	type point struct {
		CarbonIntensity *float64
		Datetime        time.Time
	}
	var in struct {
		point
		Zone      string
		UpdatedAt time.Time
		Forecast  []point
	}
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	if !strings.EqualFold(in.Zone, c.Place) {
		return fmt.Errorf("the data is for %.40q, not %s", in.Zone, c.Place)
	}
	c.Made = cmp.Or(in.UpdatedAt, c.Made)
	for _, p := range in.Forecast {
		if err := addSpan(c, p.Datetime, p.Datetime, p.CarbonIntensity, 1, true); err != nil {
			return err
		}
	}
	if err := addSpan(c, in.Datetime, in.Datetime, in.CarbonIntensity, 1, false); err != nil {
		return err
	}
	endSpans(c, carbon.MaxAge) // the latest hour counts until the next is told
	return nil
}

// gramsPerPound makes g/kWh of lb/MWh.
const gramsPerPound = 0.45359237

// decodeWattTime reads a forecast of version 3, in pounds per megawatt-hour.
func decodeWattTime(b []byte, c *carbon.Curve) error {
	var in struct {
		Data []struct {
			PointTime time.Time `json:"point_time"`
			Value     *float64
		}
		Meta struct {
			Region, Units string
			SignalType    string    `json:"signal_type"`
			GeneratedAt   time.Time `json:"generated_at"`
		}
	}
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	if in.Meta.Region != c.Place {
		return fmt.Errorf("the data is for %.40q, not %s", in.Meta.Region, c.Place)
	}
	if in.Meta.Units != "lbs_co2_per_mwh" {
		return fmt.Errorf("the unit is %.40q, expected lbs_co2_per_mwh", in.Meta.Units)
	}
	c.Marginal = in.Meta.SignalType == "co2_moer"
	c.Made = cmp.Or(in.Meta.GeneratedAt, c.Made)
	for _, p := range in.Data {
		if err := addSpan(c, p.PointTime, p.PointTime, p.Value, gramsPerPound, true); err != nil {
			return err
		}
	}
	endSpans(c, 5*time.Minute)
	return nil
}

// rating is a number, in quotes or not.
type rating float64

// UnmarshalJSON reads 65 and "0.6".
func (r *rating) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(bytes.Trim(b, `"`), (*float64)(r))
}

// timeSpan reads a duration of .NET: 08:00:00, or 1.12:24:02 with a day. 0: until the next value.
func timeSpan(text string) time.Duration {
	days := 0
	if day, rest, found := strings.Cut(text, "."); found && strings.Contains(rest, ":") {
		var err error
		if days, err = strconv.Atoi(day); err != nil || days < 0 || days > 366 {
			return 0
		}
		text = rest
	}
	t, err := time.Parse(time.TimeOnly, text)
	if err != nil {
		return 0
	}
	return time.Duration(days)*24*time.Hour + t.Sub(t.Truncate(24*time.Hour))
}

// decodeSDK reads a data file of the Carbon Aware SDK: values of many places, some with a duration.
func decodeSDK(b []byte, c *carbon.Curve) error {
	var in struct {
		Emissions []struct {
			Location string
			Time     moment
			Rating   *rating
			Duration string
		}
	}
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	for _, e := range in.Emissions {
		if !strings.EqualFold(quantity.Plain(e.Location), c.Place) || e.Rating == nil {
			continue
		}
		from := time.Time(e.Time)
		to := from.Add(timeSpan(e.Duration))
		if err := addSpan(c, from, to, (*float64)(e.Rating), 1, true); err != nil {
			return err
		}
	}
	if len(c.Spans) == 0 {
		return fmt.Errorf("no data for %s", c.Place)
	}
	endSpans(c, time.Hour)
	return nil
}
