package models

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Variables that make Hugging Face's libraries read the job's models, and fail at once on any other.
const (
	Cache   = "HF_HUB_CACHE=/in/" + inputDir
	Offline = "HF_HUB_OFFLINE=1"
)

const inputDir = "huggingface"

// Ref names a model: NAME[@REVISION][:FILE].
type Ref struct {
	Name, Revision string
	File           string // a pattern for the weights, or "" if Sheaf is to choose them
}

var refSyntax = lazyregexp.New(`^(?:(?:https://)?(?:hf|huggingface)\.co/)?((?:\w[\w.-]{0,95}/)?\w[\w.-]{0,95})(?:@(\w[\w./-]{0,99}))?(?::(.+))?$`)

// Parse reads a Ref. Its revision is main unless it says otherwise.
func Parse(text string) (Ref, error) {
	m := refSyntax.FindStringSubmatch(text)
	if m == nil || strings.Contains(m[1]+m[2], "..") {
		return Ref{}, fmt.Errorf("%q is not the name of a model; write OWNER/NAME or OWNER/NAME@REVISION, or make a local directory an input", software.Clip(text))
	}
	return Ref{Name: m[1], Revision: cmp.Or(m[2], "main"), File: m[3]}, nil
}

// folder is the model's directory in a cache.
func (r Ref) folder() string { return "models--" + strings.ReplaceAll(r.Name, "/", "--") }

// Store is a user's Hugging Face cache, and the hub that fills it.
type Store struct {
	Endpoint, Token string
	Cache           string
	Offline         bool   // use only the cache
	Work            string // Sheaf's own directory, which remembers what the hub has said
	Upgrade         bool   // ask the hub again

	Fits func(size int64) error // may refuse a model's files before they are downloaded; may be nil

	Progress func(step string, done, total int) // may be nil

	// Converting a model needs these. FetchTool returns the path of a download, and Run is software.Job.RunHere.
	FetchTool func(ctx context.Context, url, sha256 string) (string, error)
	Run       func(ctx context.Context, jobFile string, inputs []software.Input) ([]byte, error)
	pieceSize int64 // the bytes that each run returns
}

func (s *Store) tell(step string, done, total int) {
	if s.Progress != nil {
		s.Progress(step, done, total)
	}
}

// UserStore returns the Store that Hugging Face's libraries would use.
func UserStore() *Store {
	user, _ := os.UserHomeDir() // without one, the cache is in the current directory
	place := func(variable string, otherwise ...string) string {
		if rest, ok := strings.CutPrefix(os.Getenv(variable), "~/"); ok { // no shell has expanded it
			return filepath.Join(user, rest)
		}
		return cmp.Or(os.Getenv(variable), filepath.Join(otherwise...))
	}
	home := place("HF_HOME", place("XDG_CACHE_HOME", user, ".cache"), "huggingface")
	token, _ := fsutil.ReadRegular(place("HF_TOKEN_PATH", home, "token"), 4<<10) // most models need none
	cache, _ := filepath.Abs(place("HF_HUB_CACHE", home, "hub"))
	endpoint, offline := remote.UserHub()
	return &Store{
		Endpoint: endpoint, Offline: offline,
		Token: strings.TrimSpace(cmp.Or(os.Getenv("HF_TOKEN"), string(token))),
		Cache: cache, Work: userdir.Work("models"), pieceSize: 512 << 20,
	}
}

// Add fetches a model, and adds it to those of a job. hints are the strings in the job's script and arguments, which may
// name some of the model's files.
func (s *Store) Add(ctx context.Context, to *software.Models, ref Ref, hints []string) error {
	rev, err := s.open(ctx, ref, func(rev *revision) (err error) {
		rev.Files, err = needed(rev.Files, ref.File, hints)
		if err := cmp.Or(err, s.admit(sizeOf(rev.Files))); err != nil {
			return err
		}
		return s.fetch(ctx, ref, *rev, rev.Files)
	})
	if err != nil {
		return err
	}
	if rev.partial && ref.File == "" && !hasWeights(rev.Files) {
		return errors.New("HF_HUB_OFFLINE is set, and the cache lacks some or all of its weights; unset that variable, or end the name with :FILE")
	}
	for _, f := range rev.Files {
		name := rev.path(ref, f)
		to.Inputs = append(to.Inputs, software.Input{Path: path.Join(inputDir, name), File: filepath.Join(s.Cache, name)})
	}
	// Tasks get this commit whether they ask for the default, for the job's revision, or by a short hash, as pipelines do.
	pointer := filepath.Join(s.Work, rev.Commit)
	if !fsutil.Exists(pointer) {
		err = fsutil.Save(pointer, []byte(rev.Commit), 0o600)
	}
	for _, name := range slices.Compact([]string{"main", ref.Revision, rev.Commit[:7]}) {
		to.Inputs = append(to.Inputs, software.Input{Path: path.Join(inputDir, ref.folder(), "refs", name), File: pointer})
	}
	to.Pinned = append(to.Pinned, rev.pin(ref))
	to.Public = append(to.Public, rev.publicDigests()...)
	return err
}

// open calls use with a model's revision, and returns it as use leaves it. Only one process at a time has a model open.
func (s *Store) open(ctx context.Context, ref Ref, use func(*revision) error) (rev revision, _ error) {
	if err := os.MkdirAll(s.Work, 0o700); err != nil {
		return rev, err
	}
	lock := filepath.Join(s.Work, ref.folder()+".lock")
	release, err := fsutil.Lock(lock)
	for errors.Is(err, fsutil.ErrLocked) && ctx.Err() == nil {
		s.tell("Waiting for "+fsutil.Holder(lock)+" to prepare "+ref.Name, 0, 0)
		pace.Sleep(ctx, time.Second/4)
		release, err = fsutil.Lock(lock)
	}
	if err != nil {
		return rev, err
	}
	defer release()
	memo := filepath.Join(s.Work, fmt.Sprintf("1-%s.json", task.Sum(fmt.Append(nil, s.Endpoint, " ", ref.Name, "@", ref.Revision))))
	all, err := s.revision(ctx, ref, memo)
	if err != nil {
		return rev, err
	}
	rev = all
	if err := use(&rev); err != nil || !rev.fresh {
		return rev, err
	}
	// Offline, Hugging Face's libraries need this file to find the model. Sheaf does not, so the cache may be read-only.
	pointer := filepath.Join(s.Cache, ref.folder(), "refs", ref.Revision)
	if ref.Revision != rev.Commit && !fsutil.Exists(pointer) {
		_ = os.MkdirAll(filepath.Dir(pointer), 0o755)
		_ = fsutil.Save(pointer, []byte(rev.Commit), 0o644)
	}
	text, err := json.Marshal(all) // only now, so that a failed upgrade changes nothing
	return rev, cmp.Or(err, fsutil.Save(memo, text, 0o600))
}

func sizeOf(files []file) (size int64) {
	for _, f := range files {
		size += f.Size
	}
	return size
}

func (s *Store) admit(size int64) error {
	if s.Fits == nil || size <= 0 {
		return nil
	}
	return s.Fits(size)
}

// revision is one commit of a model.
type revision struct {
	Commit  string
	Private string // see software.Package
	Files   []file

	partial bool // it lists only the files that a cache happens to have
	fresh   bool // the hub has just sent it
}

// path returns a file's place in a cache.
func (r *revision) path(ref Ref, f file) string {
	return path.Join(ref.folder(), "snapshots", r.Commit, f.Name)
}

func (r *revision) pin(ref Ref) software.Package {
	return software.Package{Name: ref.Name, Version: r.Commit[:7], Private: r.Private}
}

// revision keeps to the commit of earlier runs, which the memo has, so that a repeated job is the same job. The cache never
// stands in for a hub that has failed, because it may lack the weights that would have been chosen.
func (s *Store) revision(ctx context.Context, ref Ref, memo string) (rev revision, _ error) {
	if text, _ := fsutil.ReadRegular(memo, maxListing); !s.Upgrade && json.Unmarshal(text, &rev) == nil && rev.check() == nil {
		return rev, nil
	}
	if s.Offline && !s.Upgrade {
		if cached, ok := s.cached(ref); ok {
			return cached, nil
		}
		if others, _ := os.ReadDir(filepath.Join(s.Cache, ref.folder(), "snapshots")); len(others) > 0 {
			return rev, fmt.Errorf("HF_HUB_OFFLINE is set, and the cache has no revision named %s; unset that variable, or write %s@%s", ref.Revision, ref.Name, others[0].Name())
		}
	}
	return s.ask(ctx, ref)
}

// cached returns what the cache has of a model.
func (s *Store) cached(ref Ref) (rev revision, ok bool) {
	commit, _ := fsutil.ReadRegular(filepath.Join(s.Cache, ref.folder(), "refs", ref.Revision), 100) // or else it is a commit
	rev = revision{partial: true, Commit: cmp.Or(strings.TrimSpace(string(commit)), ref.Revision), Private: "your cache, since the hub did not confirm that it is public"}
	snapshot := os.DirFS(filepath.Join(s.Cache, ref.folder(), "snapshots", rev.Commit))
	err := fs.WalkDir(snapshot, ".", func(name string, _ fs.DirEntry, err error) error {
		if info, missing := fs.Stat(snapshot, name); missing == nil && info.Mode().IsRegular() {
			rev.Files = append(rev.Files, file{Name: name, Size: info.Size()})
		}
		return err
	})
	return rev, err == nil && rev.check() == nil
}

var commitSyntax = lazyregexp.New(`^([0-9a-f]{40}|[0-9a-f]{64})$`)

// check makes sure that the commit and the names are safe to use in paths.
func (r *revision) check() error {
	if !commitSyntax.MatchString(r.Commit) || len(r.Files) == 0 || slices.ContainsFunc(r.Files, func(f file) bool { return !filepath.IsLocal(f.Name) || f.Size < 0 }) {
		return errors.New("the hub's list of files is not valid")
	}
	return nil
}
