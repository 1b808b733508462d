package diary

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var noon = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

// TestDiary: what was written is there after a restart, the newest first, and no more than fits.
func TestDiary(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileName)
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range maxResults + 5 {
		d.Note(Result{Attempt: task.AttemptID(i + 1), Project: "primes"}, func(r *Result) { r.Began = noon })
	}
	d.Note(Result{Attempt: maxResults + 5, Project: "primes"}, func(r *Result) { r.Returned, r.Ack = noon.Add(time.Minute), protocol.AckAccepted })
	for i := range maxDays + 3 {
		at := noon.AddDate(0, 0, i)
		d.Spent(at, Day{Results: 1, CPU: time.Second})
		d.Spent(at, Day{Results: 1, Joules: 7200, Guessed: 3600, CO2e: 0.5, Priced: 3600, Said: []string{"the grid"}})
	}
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	results, days := again.Results(), again.Days()
	if !reflect.DeepEqual(results, d.Results()) || !reflect.DeepEqual(days, d.Days()) {
		t.Error("after a restart it is another one")
	}
	if len(results) != maxResults || results[0].Attempt != maxResults+5 || results[0].Ack != protocol.AckAccepted || results[0].Project != "primes" {
		t.Errorf("%d results, the first %+v", len(results), results[0])
	}
	want := Day{Day: noon.AddDate(0, 0, maxDays+2).Format(time.DateOnly), Results: 2, CPU: time.Second, Joules: 7200, Guessed: 3600, CO2e: 0.5, Priced: 3600, Said: []string{"the grid"}}
	if len(days) != maxDays || !reflect.DeepEqual(days[0], want) || days[0].Energy() != "2.0 Wh" || days[0].How() != "50 % of it measured, the rest estimated" {
		t.Errorf("%d days, the first %+v", len(days), days[0])
	}
	if days[0].Carbon() != "0.5 g" || !strings.HasSuffix(days[0].Sources(), " It is unknown for 50 % of the energy.") || (Day{Joules: 1}).Carbon() != "" {
		t.Errorf("it cost %s%s", days[0].Carbon(), days[0].Sources())
	}
	before, _ := os.Stat(path)
	if err := again.Save(); err != nil {
		t.Fatal(err)
	}
	if after, _ := os.Stat(path); !os.SameFile(before, after) {
		t.Error("it was written although nothing had changed")
	}
}

// TestDamagedDiary: one that cannot be read is kept aside, and a new one begins.
func TestDamagedDiary(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileName)
	if err := os.WriteFile(path, []byte(`{"results":[{`), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := Open(path)
	if err == nil || len(d.Results()) != 0 {
		t.Errorf("%v, %d results", err, len(d.Results()))
	}
	d.Spent(noon, Day{Results: 1})
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	if d, err = Open(path); err != nil || len(d.Days()) != 1 {
		t.Errorf("the new one: %v, %d days", err, len(d.Days()))
	}
	if b, err := os.ReadFile(path + ".damaged"); err != nil || string(b) != `{"results":[{` {
		t.Errorf("the old one: %q, %v", b, err)
	}
}
