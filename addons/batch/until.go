package batch

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// parseUntil reads an end time: a duration, the next occurrence of a time of day, a timestamp, or Unix seconds. Times
// without a zone are in the zone of now.
func parseUntil(text string, now time.Time) (time.Time, error) {
	end, ok := parseTime(strings.TrimSpace(text), now)
	switch {
	case !ok:
		return time.Time{}, errors.New("expected a duration (90m), a time of day (17:30), a timestamp (2030-01-31T17:30:00) or Unix seconds")
	case !end.After(now):
		return time.Time{}, fmt.Errorf("that time has already passed; it is now %s", now.Format(time.RFC3339))
	}
	return end, nil
}

func parseTime(text string, now time.Time) (time.Time, bool) {
	if d, err := quantity.Duration(text); err == nil {
		return now.Add(d), true
	}
	// A small number is more likely a duration without its unit.
	if seconds, err := strconv.ParseUint(strings.TrimPrefix(text, "@"), 10, 33); err == nil && seconds >= 1e9 {
		return time.Unix(int64(seconds), 0), true
	}
	for _, clock := range []string{"15:04", "15:04:05"} {
		if t, err := time.Parse(clock, text); err == nil {
			t = time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
			if !t.After(now) {
				t = t.AddDate(0, 0, 1)
			}
			return t, true
		}
		for _, zone := range []string{"", "Z07:00", "Z0700"} {
			if t, err := time.ParseInLocation("2006-01-02T"+clock+zone, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// stopTime returns when to stop computing in order to have signed off by the end. It is zero if the end is.
func stopTime(end, now time.Time) time.Time {
	if end.IsZero() {
		return end
	}
	left := end.Sub(now)
	margin := min(max(left/20, time.Second), 30*time.Second, left/2)
	return now.Add(left - margin)
}
