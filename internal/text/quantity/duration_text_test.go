package quantity_test

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

func TestDurationText(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                         "0 s",
		-time.Second:              "0 s",
		400 * time.Microsecond:    "0.4 ms",
		12300 * time.Microsecond:  "12 ms",
		999499 * time.Microsecond: "999 ms",
		999500 * time.Microsecond: "1 s",
		1300 * time.Millisecond:   "1.3 s",
		9 * time.Second:           "9 s",
		59940 * time.Millisecond:  "59.9 s",
		59950 * time.Millisecond:  "1 min",
		125 * time.Second:         "2 min 5 s",
		2 * time.Hour:             "2 h",
		time.Hour - time.Second:   "59 min 59 s",
		time.Hour - 1:             "1 h",
		192 * time.Minute:         "3 h 12 min",
		24*time.Hour - 1:          "1 d",
		52 * time.Hour:            "2 d 4 h",
	} {
		if got := quantity.DurationText(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}
