// Package update replaces this program by a newer release of it, and at no moment leaves a machine without one that
// runs.
//
// A release is a folder on some server: a small signed manifest, and a program for each system. The program that runs
// now, which is known to work, is the judge of the new one, in this order:
//
//  1. The manifest has a good signature, and is of a newer version.
//  2. The new program and its companions, such as sheaf-gpu, are downloaded beside the old files, with the right
//     digests. The program says its version, and computes a task whose result is known.
//  3. When no task loses work by it, the old client gives its data folder free, and starts the
//     new program as the client that it will be. Twice it must answer its owner within a minute,
//     and end when it is asked to.
//  4. Only then one rename puts it into the place of the old program, which is kept under another name.
//  5. The process begins anew as what stands there now.
//
// So the path holds the old program until the new one has shown that it works, whoever is killed when. A program that
// failed is remembered by its digest, and not tried again, unless the old one does not work at that moment either.
// Nothing must be decided by a program that may be broken, or after it was started too often.
//
// The package starts no goroutine that outlives a call. It writes two files into the client's data folder, and nothing
// into the program's folder but new and old versions of the installed files, and a lock.
package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// Errors of Find, each with a sentence for the owner.
var (
	ErrOlder = errors.New("refusing to install a release older than this program")
	ErrBad   = errors.New("the latest version failed on this machine and will not be retried")
)

// Updater replaces the program that a client runs from.
type Updater struct {
	Dir     string  // the client's data folder; what the owner wants, and what became of it, is kept there
	Version Version // that runs
	Key     string  // that was set when the program was built, or ""
	From    string  // where releases are, unless the owner says otherwise
	Program Program
	Task    Task
	Trial   *Trial      // nil: there is no client here to try it as
	Barred  func() bool // nothing is looked for now, unless the owner asks; nil: never
}

// Able says what must be known before an update can be found, or nothing.
func (u *Updater) Able(w Wishes) error {
	_, err := u.source(w)
	return err
}

// source returns where releases come from. A key that is built into the program takes precedence over the owner's key.
func (u *Updater) source(w Wishes) (*Source, error) {
	trusted := cmp.Or(u.Key, w.Key)
	if trusted == "" {
		return nil, errors.New("cannot update, because no release key is configured. Get the publisher's key from a source that you trust, and set it once: sheaf client update --key KEY --from https://…")
	}
	key, err := ParseKey(trusted)
	if err != nil {
		return nil, err
	}
	from := cmp.Or(w.From, u.From)
	if from == "" {
		return nil, errors.New("no release URL is configured. Set it once: sheaf client update --from https://…")
	}
	return NewSource(from, key)
}

// Find looks for a newer version. It returns nil where this one is the newest.
func (u *Updater) Find(ctx context.Context) (*Release, error) {
	w, err := LoadWishes(u.Dir)
	if err != nil {
		return nil, err
	}
	source, err := u.source(w)
	if err != nil {
		return nil, err
	}
	m, err := source.Manifest(ctx)
	if err != nil {
		return nil, err
	}
	switch order := m.Version.Compare(u.Version); {
	case order < 0:
		return nil, fmt.Errorf("%w: %s offers %s, but this program is version %s", ErrOlder, source.base.Redacted(), m.Version, u.Version)
	case order == 0:
		return nil, nil
	}
	parts, err := u.Program.partsOf(&m, runtime.GOOS+"/"+runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	r, err := LoadRecord(u.Dir)
	if err != nil {
		return nil, err
	}
	found := &Release{Version: m.Version, parts: parts, source: source}
	if i := slices.IndexFunc(r.Bad, func(b Bad) bool { return b.SHA256 == found.digest() }); i >= 0 {
		return nil, fmt.Errorf("%w: %s: %s. To try it anyway, delete %s", ErrBad, r.Bad[i].Version, r.Bad[i].Why, filepath.Join(u.Dir, recordName))
	}
	return found, nil
}

// Release is a newer version that was found.
type Release struct {
	Version Version
	parts   []part
	source  *Source
}

// digest identifies the release's files together. For a program alone, it is that program's digest.
func (r *Release) digest() task.Digest {
	sum := r.parts[0].file.SHA256
	for _, p := range r.parts[1:] {
		sum = task.Sum(append(sum[:], p.file.SHA256[:]...))
	}
	return sum
}

// Staged is a newer version that stands ready beside the program. Take or Drop must follow.
type Staged struct {
	Release
	u       *Updater
	release func() error

	asked uint64    // the wish that it is an answer to
	next  time.Time // when to look again; zero: as it was
}

// Stage fetches a release and puts it beside the program: whole, signed, and able to run.
func (u *Updater) Stage(ctx context.Context, r *Release) (*Staged, error) {
	release, err := u.Program.lock()
	if errors.Is(err, ErrNotMine) {
		err = fmt.Errorf("%w. To install version %s: %s", err, r.Version, u.Program.byHand(r))
	}
	if err != nil {
		return nil, err
	}
	s := &Staged{Release: *r, u: u, release: release}
	if err := s.fetch(ctx); err != nil {
		s.Drop()
		return nil, err
	}
	return s, nil
}

// fetch downloads the release's files and tries them.
func (s *Staged) fetch(ctx context.Context) error {
	for _, p := range s.parts {
		if err := s.source.Program(ctx, p.file, p.staged()); err != nil {
			return err
		}
	}
	err := s.u.probe(ctx, s.parts, s.Version, Program.staged)
	if err == nil || errors.Is(err, errSlow) {
		return err
	}
	return s.blame(ctx, err, s.u.probe(ctx, s.parts, s.u.Version, Program.Path))
}

// Drop leaves everything as it is.
func (s *Staged) Drop() {
	s.u.Program.drop()
	_ = s.release() // the process's end does it, too
}

// Take tries the new program as the client that it will be, and puts it into the place of the old one, which stays
// beside it. No client may use the data folder meanwhile. said is what became of it.
func (s *Staged) Take(ctx context.Context) (said string, err error) {
	defer s.Drop()
	p := s.u.Program
	if t := s.u.Trial; t != nil {
		if err = t.of(ctx, p.staged()); err != nil {
			err = s.blame(ctx, err, t.of(ctx, p.path))
		}
	}
	if err == nil {
		err = replaceAll(s.parts)
	}
	if ctx.Err() != nil && err != nil {
		return "", err // it begins anew at the next start
	}
	said = fmt.Sprintf("Version %s has replaced %s, which is kept as %s.", s.Version, s.u.Version, p.Before())
	if err != nil {
		said = err.Error()
	}
	return said, errors.Join(err, s.u.note(func(r *Record) {
		r.Answered, r.Text, r.Failed, r.Ready = max(r.Answered, s.asked), said, err != nil, false
		r.Next = cmp.Or(s.next, r.Next)
	}))
}

// blame remembers a new version that failed a test, unless the old version fails the same test.
func (s *Staged) blame(ctx context.Context, failed, oldFailed error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if oldFailed != nil {
		return fmt.Errorf("version %s failed (%v), but version %s currently fails on this machine too: %w", s.Version, failed, s.u.Version, oldFailed)
	}
	err := fmt.Errorf("version %s does not work on this machine, so version %s stays in use: %w", s.Version, s.u.Version, failed)
	return errors.Join(err, s.u.note(func(r *Record) {
		r.Bad = slices.DeleteFunc(r.Bad, func(b Bad) bool { return b.Version.Compare(s.u.Version) < 0 })
		r.Bad = append(r.Bad, Bad{s.Version, s.digest(), failed.Error()})
		r.Bad = r.Bad[max(0, len(r.Bad)-maxBad):]
	}))
}

func (u *Updater) note(change func(*Record)) error {
	r, err := LoadRecord(u.Dir)
	if err != nil {
		return err
	}
	change(&r)
	return jsonfile.Write(filepath.Join(u.Dir, recordName), r)
}

func (u *Updater) sweep() {
	if len(u.Program.staging()) == 0 {
		return
	}
	if release, err := u.Program.lock(); err == nil {
		u.Program.drop()
		_ = release() // the process's end does it, too
	}
}

const lookEvery = 24 * time.Hour // when a client looks again, up to half of it sooner or later, so that clients do not come together

const glanceEvery = 2 * time.Second // how soon a running client sees what its owner wants of updates

// Follow looks for updates when the owner asks, or by itself. It returns one that is ready when the client may end.
func (u *Updater) Follow(ctx context.Context, free func() bool, random *rand.Rand, log *slog.Logger) *Staged {
	u.sweep()
	for first := true; pace.Sleep(ctx, glanceEvery); first = false {
		w, err := LoadWishes(u.Dir)
		r, wrong := LoadRecord(u.Dir)
		if err := errors.Join(err, wrong); err != nil {
			if first {
				log.Warn("not checking for updates", "error", err)
			}
			continue
		}
		now := time.Now()
		if first && w.Auto && now.After(r.Next) { // many machines start together, after a power cut or in the morning
			r.Next = now.Add(time.Duration(random.Int64N(int64(time.Hour))))
			u.keep(log, func(kept *Record) { kept.Next = r.Next })
		}
		if w.Asked <= r.Answered && !r.Ready && (!w.Auto || now.Before(r.Next) || u.Barred != nil && u.Barred()) {
			continue
		}
		next := now.Add(lookEvery/2 + time.Duration(random.Int64N(int64(lookEvery))))
		var staged *Staged
		text := fmt.Sprintf("Version %s is the newest.", u.Version)
		found, err := u.Find(ctx)
		if found != nil && err == nil {
			staged, err = u.Stage(ctx, found)
		}
		switch {
		case ctx.Err() != nil: // it begins anew at the next start
		case staged == nil:
			if err != nil {
				log.Warn("update check failed", "error", err)
				text = err.Error()
			}
			u.keep(log, func(r *Record) {
				r.Answered, r.Text, r.Failed, r.Ready, r.Next = w.Asked, text, err != nil, false, next
			})
			continue
		default:
			staged.asked, staged.next = w.Asked, next
			if !free() {
				text = fmt.Sprintf("Version %s is ready. The client will switch to it as soon as no task would lose more than a minute of work.", staged.Version)
				u.keep(log, func(r *Record) { r.Answered, r.Text, r.Failed, r.Ready = staged.asked, text, false, true })
			}
			for !free() && pace.Sleep(ctx, glanceEvery) { // it waits
			}
			if ctx.Err() == nil {
				return staged
			}
		}
		if staged != nil {
			staged.Drop()
		}
		return nil
	}
	return nil
}

func (u *Updater) keep(log *slog.Logger, change func(*Record)) {
	if err := u.note(change); err != nil {
		log.Warn("cannot save the update status", "error", err)
	}
}

// Files in the data folder. One process writes each: the owner's command, and who updates.
const (
	wishesName = "update.json"
	recordName = "updated.json"
)

// Wishes are what the owner wants of updates.
type Wishes struct {
	From  string `json:"from,omitempty"` // address of the folder with the newest release
	Key   string `json:"key,omitempty"`  // that signs releases, where none is built in
	Auto  bool   `json:"auto"`           // a running client looks for them itself
	Asked uint64 `json:"asked"`          // counts up: a running client looks at once
}

// Record is what became of updates.
type Record struct {
	Answered uint64    `json:"answered"` // the last of Wishes.Asked that was carried out
	Text     string    `json:"text"`     // what became of it, as a sentence
	Failed   bool      `json:"failed"`   // it could not be done
	Ready    bool      `json:"ready"`    // a newer version waits until it may take over
	Next     time.Time `json:"next"`     // when a running client looks again by itself
	Bad      []Bad     `json:"bad,omitempty"`
}

// Bad is a program that did not work here. It is not tried again.
type Bad struct {
	Version Version     `json:"version"`
	SHA256  task.Digest `json:"sha256"`
	Why     string      `json:"why"`
}

const maxBad = 16 // how many are remembered; what is older than the running version is refused anyway

// LoadWishes reads what the owner wants. Where nothing was said, that is nothing.
func LoadWishes(dir string) (Wishes, error) { return load[Wishes](dir, wishesName) }

// Validate refuses wishes that cannot be meant.
func (w *Wishes) Validate() error {
	if w.Key != "" {
		if _, err := ParseKey(w.Key); err != nil {
			return err
		}
	}
	if w.From != "" {
		_, err := parseAddress(w.From)
		return err
	}
	return nil
}

// Save keeps them.
func (w *Wishes) Save(dir string) error { return jsonfile.Write(filepath.Join(dir, wishesName), w) }

// LoadRecord reads what became of updates.
func LoadRecord(dir string) (Record, error) { return load[Record](dir, recordName) }

func load[T any](dir, name string) (v T, err error) {
	_, err = jsonfile.Read(filepath.Join(dir, name), &v, "fix it, or delete it and configure updates again")
	return v, err
}
