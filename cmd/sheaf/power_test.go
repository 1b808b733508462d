package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// grid serves how clean Great Britain's power is, in the real source's format, and keeps the
// address in a variable: so many grams in this half-hour and the next, and so many after that.
func grid(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 3 {
		ts.Fatalf("usage: grid VARIABLE GRAMS GRAMS")
	}
	now, err := strconv.Atoi(args[1])
	ts.Check(err)
	later, err := strconv.Atoi(args[2])
	ts.Check(err)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		type intensity struct {
			Forecast int    `json:"forecast"`
			Actual   *int   `json:"actual"`
			Index    string `json:"index"`
		}
		type half struct {
			From      string    `json:"from"`
			To        string    `json:"to"`
			Intensity intensity `json:"intensity"`
		}
		const form = "2006-01-02T15:04Z"
		at := time.Now().UTC().Truncate(30 * time.Minute)
		var data []half
		for i := range 96 {
			next, grams := at.Add(30*time.Minute), now
			if i >= 2 {
				grams = later
			}
			data = append(data, half{at.Format(form), next.Format(form), intensity{Forecast: grams, Index: "moderate"}})
			at = next
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"data": data})
	}))
	ts.Defer(s.Close)
	ts.Setenv(args[0], s.URL)
}

// says runs a command again and again until it says what is wanted.
func says(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) < 2 {
		ts.Fatalf("usage: says REGEXP COMMAND...")
	}
	want := regexp.MustCompile("(?m)" + args[0])
	for end := time.Now().Add(3 * time.Minute); ; {
		began := time.Now()
		ts.Check(ts.Exec(args[1], args[2:]...))
		if want.MatchString(ts.ReadFile("stdout")) {
			return
		}
		if time.Now().After(end) {
			ts.Fatalf("it does not say %q", args[0])
		}
		time.Sleep(max(100*time.Millisecond, 2*time.Since(began))) // asking must not starve what it waits for
	}
}

// settles is like says, for a command whose exit code changes along with what it says. It looks at both outputs.
// The run that counts must succeed, or fail if the line begins with "!".
func settles(ts *testscript.TestScript, fails bool, args []string) {
	if len(args) < 2 {
		ts.Fatalf("usage: [!] settles REGEXP COMMAND...")
	}
	want := regexp.MustCompile("(?m)" + args[0])
	for end := time.Now().Add(3 * time.Minute); ; {
		began := time.Now()
		err := ts.Exec(args[1], args[2:]...)
		if fails && err == nil {
			ts.Fatalf("unexpected command success")
		}
		if (fails || err == nil) && want.MatchString(ts.ReadFile("stdout")+ts.ReadFile("stderr")) {
			return
		}
		if time.Now().After(end) {
			ts.Fatalf("it does not say %q; its last error: %v", args[0], err)
		}
		time.Sleep(max(100*time.Millisecond, min(2*time.Since(began), 2*time.Second)))
	}
}
