// Package diary remembers what a machine did for others: its latest results and their jobs, and for each day how much it
// computed and earned, and what electricity that took. It also knows which notices the owner has seen.
//
// It is for the machine's owner and goes nowhere else. It is kept in one file, written whole at most once a minute:
// after a crash the last minute is missing, which costs nobody anything.
package diary

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// FileName is the file's name in the client's data folder.
const FileName = "diary.json"

// How much is remembered.
const (
	maxResults = 300
	maxDays    = 400
	maxFile    = 4 << 20 // bytes
)

// Result is one task that this machine took on.
type Result struct {
	Attempt  task.AttemptID `json:"attempt"`
	Project  string         `json:"project"`
	App      string         `json:"app"`
	Job      task.JobID     `json:"job"`
	Level    uint8          `json:"level"`
	Index    uint64         `json:"index"`
	Began    time.Time      `json:"began,omitzero"`
	Ended    time.Time      `json:"ended,omitzero"`    // it was computed, or failed
	Failed   string         `json:"failed,omitempty"`  // why it brought no result
	Returned time.Time      `json:"returned,omitzero"` // the cluster has it
	Ack      protocol.Ack   `json:"ack,omitempty"`     // what the cluster said to it then
	Fate     *Fate          `json:"fate,omitempty"`    // what became of it; nil: that is not final, or was not asked
}

// Fate is what became of a result when its task was final.
type Fate struct {
	State  string `json:"state"`            // as protocol.AttemptView has it
	Credit int64  `json:"credit,omitempty"` // granted for it
	Agreed int    `json:"agreed,omitempty"` // other volunteers who found the same
}

// Day is what was done on one day, by this machine's clock.
type Day struct {
	Day     string        `json:"day"` // 2026-12-20
	Results int           `json:"results"`
	Credit  int64         `json:"credit,omitempty"`      // granted on that day, as far as the cluster was asked
	CPU     time.Duration `json:"cpu_ns"`                // processor time of tasks
	Joules  float64       `json:"joules"`                // that they took
	Guessed float64       `json:"guessed,omitempty"`     // joules of these that were estimated, not measured
	CO2e    float64       `json:"co2e_grams,omitempty"`  // that they cost, as far as it is known
	Priced  float64       `json:"co2e_joules,omitempty"` // joules of these of which it is known
	Said    []string      `json:"co2e_from,omitempty"`   // who says so

	Others map[string]time.Duration `json:"others_ns,omitempty"` // of CPU, what was for further clusters, by their ids
}

// Carbon is what the electricity cost in CO2e; nothing: nobody says.
func (d Day) Carbon() string {
	switch {
	case d.Priced <= 0:
		return ""
	case d.CO2e < 0.1:
		return fmt.Sprintf("%.1f mg", 1000*d.CO2e)
	case d.CO2e < 1000:
		return fmt.Sprintf("%.1f g", d.CO2e)
	}
	return fmt.Sprintf("%.2f kg", d.CO2e/1000)
}

// Sources says where the figures behind Carbon come from, and how much of the energy they do not cover.
func (d Day) Sources() string {
	text := "Carbon intensity: " + strings.Join(d.Said, "; ") + "."
	if part := int(100 * (1 - d.Priced/max(d.Joules, 1e-9))); part > 0 {
		text += fmt.Sprintf(" It is unknown for %d %% of the energy.", part)
	}
	return text
}

// Sum adds up days.
func Sum(days []Day) (total Day) {
	for _, d := range days {
		total.Add(d)
	}
	return total
}

// Add adds what was done at another time.
func (d *Day) Add(o Day) {
	d.Results += o.Results
	d.Credit += o.Credit
	d.CPU += o.CPU
	d.Joules += o.Joules
	d.Guessed += o.Guessed
	d.CO2e += o.CO2e
	d.Priced += o.Priced
	for id, took := range o.Others {
		if d.Others == nil {
			d.Others = map[string]time.Duration{}
		}
		d.Others[id] += took
	}
	for _, who := range o.Said {
		if !slices.Contains(d.Said, who) && len(d.Said) < maxSaid {
			d.Said = append(slices.Clip(d.Said), who)
		}
	}
}

const maxSaid = 8 // how many sources of a day are remembered

// Energy is what tasks took, in the unit that people would choose.
func (d Day) Energy() string {
	switch wh := d.Joules / 3600; {
	case wh < 0.1:
		return fmt.Sprintf("%.1f mWh", 1000*wh)
	case wh < 100:
		return fmt.Sprintf("%.1f Wh", wh)
	}
	return fmt.Sprintf("%.2f kWh", d.Joules/3.6e6)
}

// How says how it is known what they took.
func (d Day) How() string {
	switch measured := int(100 * (1 - d.Guessed/max(d.Joules, 1e-9))); {
	case measured >= 100:
		return "measured"
	case measured <= 0:
		return "estimated"
	default:
		return fmt.Sprintf("%d %% of it measured, the rest estimated", measured)
	}
}

type book struct {
	Results []Result `json:"results"` // the oldest first
	Days    []Day    `json:"days"`
	Jobs    []Job    `json:"jobs,omitempty"` // by their latest results, the oldest first

	Credit map[string]int64     `json:"credit,omitempty"` // the most that each host was said to have, by its key
	Told   map[string]time.Time `json:"told,omitempty"`   // until when a notice would repeat itself, by what it is about

	Owed map[string]time.Duration `json:"owed_ns,omitempty"` // computing time that clusters had less than their due, by their ids
}

// Diary is one that is being written. Its methods may be called from any goroutine.
type Diary struct {
	path string

	mu      sync.Mutex
	book    book
	changed bool
}

// Open reads the diary at a path, or begins one. A damaged one is put aside and named in the error; a new one begins.
// The diary is nil only if another program keeps the file from being read.
func Open(path string) (*Diary, error) {
	d := &Diary{path: path}
	err := d.book.read(d.nextPath())
	if err != nil && !fsutil.IsBusy(err) { // that file is usually missing, and incomplete after a crash
		err = d.book.read(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return d, nil
	}
	if fsutil.IsBusy(err) {
		return nil, fmt.Errorf("reading the history: %w", err)
	}
	if err != nil {
		aside := path + ".damaged"
		d.book = book{}
		return d, errors.Join(fmt.Errorf("starting a new history file; the old one was moved to %s: %w", aside, err), fsutil.Rename(path, aside))
	}
	if d.book.Jobs == nil { // earlier programs kept none
		for i := range d.book.Results {
			d.book.count(&d.book.Results[i])
		}
	}
	return d, nil
}

func (b *book) read(path string) error {
	*b = book{}
	var text []byte
	err := fsutil.AwaitScan(func() (err error) {
		text, err = fsutil.ReadRegular(path, maxFile)
		return err
	})
	if err != nil {
		return err
	}
	return json.Unmarshal(text, b)
}

// nextPath is where a new version is written. It stays there if a virus scanner prevents the renaming.
func (d *Diary) nextPath() string { return d.path + ".next" }

func (d *Diary) write(text []byte) error {
	if (&book{}).read(d.nextPath()) == nil {
		_ = os.Rename(d.nextPath(), d.path) // if possible, do not overwrite the newest version
	}
	var f *os.File
	err := fsutil.RetryIfBusy(func() (err error) {
		f, err = os.OpenFile(d.nextPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		return err
	})
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return err
	}
	err = os.Rename(d.nextPath(), d.path)
	if err != nil && !fsutil.IsBusy(err) {
		return err
	}
	return fsutil.SyncDir(filepath.Dir(d.path))
}

// Save writes what has changed.
func (d *Diary) Save() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.changed {
		return nil
	}
	b, err := json.Marshal(d.book)
	if err == nil {
		err = d.write(b)
	}
	d.changed = err != nil
	return err
}

// Note changes what is known of a result, which is new where its attempt is.
func (d *Diary) Note(r Result, change func(r *Result)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed = true
	known := d.book.result(r)
	before := *known
	change(known)
	if !before.Taken() {
		d.book.count(known)
	}
}

func (b *book) result(r Result) *Result {
	for i := len(b.Results) - 1; i >= 0; i-- { // it is among the last ones
		if b.Results[i].Attempt == r.Attempt && b.Results[i].Project == r.Project { // clusters count for themselves
			return &b.Results[i]
		}
	}
	b.Results = append(slices.Delete(b.Results, 0, max(0, len(b.Results)-maxResults+1)), r)
	return &b.Results[len(b.Results)-1]
}

// Spent adds to the day of a time.
func (d *Diary) Spent(now time.Time, add Day) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed = true
	d.book.add(now, add)
}

func (b *book) add(now time.Time, add Day) {
	add.Day = now.Format(time.DateOnly)
	if n := len(b.Days); n > 0 && b.Days[n-1].Day == add.Day {
		b.Days[n-1].Add(add)
		return
	}
	b.Days = append(b.Days[max(0, len(b.Days)-maxDays+1):], add)
}

// Owes keeps what clusters are owed.
func (d *Diary) Owes(owed map[string]time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed = d.changed || !maps.Equal(d.book.Owed, owed)
	d.book.Owed = owed
}

// Owed is what clusters are owed.
func (d *Diary) Owed() map[string]time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.book.Owed)
}

// Results are the latest ones, the newest first. The caller owns them.
func (d *Diary) Results() []Result {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Clone(d.book.Results)
	slices.Reverse(all)
	return all
}

// Days are those on which something was done, the newest first. The caller owns them.
func (d *Diary) Days() []Day {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Clone(d.book.Days)
	for i := range all {
		all[i].Others = maps.Clone(all[i].Others)
	}
	slices.Reverse(all)
	return all
}
