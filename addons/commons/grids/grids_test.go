package grids

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/carbon"
)

func TestPowerSourcesAreRead(t *testing.T) {
	for text, want := range map[string]Source{
		"GB=gb":                       {"GB", "GB", carbon.Source{Format: carbon.GB}},
		"GB-13=gb http://127.0.0.1:1": {"GB-13", "GB-13", carbon.Source{Format: carbon.GB, Address: "http://127.0.0.1:1"}},
		"US-CAL=watttime@CAISO_NORTH": {"US-CAL", "CAISO_NORTH", carbon.Source{Format: carbon.WattTime}},
		"DE=sdk /srv/power.json":      {"DE", "DE", carbon.Source{Format: carbon.SDK, Address: "/srv/power.json"}},
	} {
		if got, err := parseSource(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "gb", "=gb", "GB=", "GB=coal", "europe=gb", "GB=sdk", "US=watttime@../x"} {
		if got, err := parseSource(text); err == nil {
			t.Errorf("%q: got %+v, want an error", text, got)
		}
	}
}

// What a source says reaches the scheduler, that of the part of a region before that of the
// whole; one that sends garbage leaves its region unknown.
func TestPowerComesFromSources(t *testing.T) {
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "regional") {
			http.Error(w, "<html>", http.StatusOK)
			return
		}
		const form = "2006-01-02T15:04Z"
		at := time.Now().UTC().Truncate(30 * time.Minute)
		_, _ = fmt.Fprintf(w, `{"data":[{"from":%q,"to":%q,"intensity":{"forecast":123,"actual":null,"index":"low"}}]}`, at.Format(form), at.Add(time.Hour).Format(form))
	}))
	defer source.Close()
	var sources []Source
	for _, text := range []string{"GB=gb " + source.URL, "GB-13=gb " + source.URL} {
		s, err := parseSource(text)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, s)
	}
	f := New(sources, t.TempDir(), slog.New(slog.DiscardHandler))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- f.Run(ctx) }()
	known := false
	for begun := time.Now(); !known && time.Since(begun) < time.Minute; time.Sleep(time.Millisecond) {
		all := f.Grids()
		if all[0].Region != "GB-13" || all[1].Region != "GB" || len(all[0].Curve.Spans) > 0 {
			t.Fatalf("got %+v", all)
		}
		var s carbon.Span
		s, known = all[1].Curve.At(time.Now())
		if known && s.Grams != 123 {
			t.Fatalf("got %+v", s)
		}
	}
	stop()
	if <-done; !known {
		t.Error("nothing was heard in a minute")
	}
}
