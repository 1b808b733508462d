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

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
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

var refSyntax = lazyregexp.New(`^((?:\w[\w.-]{0,95}/)?\w[\w.-]{0,95})(?:@(\w[\w./-]{0,99}))?(?::(.+))?$`)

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
}

// UserStore returns the Store that Hugging Face's libraries would use.
func UserStore() *Store {
	user, _ := os.UserHomeDir() // without one, the cache is in the current directory
	home := cmp.Or(os.Getenv("HF_HOME"), filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(user, ".cache")), "huggingface"))
	token, _ := fsutil.ReadRegular(cmp.Or(os.Getenv("HF_TOKEN_PATH"), filepath.Join(home, "token")), 4<<10) // most models need none
	cache, _ := filepath.Abs(cmp.Or(os.Getenv("HF_HUB_CACHE"), filepath.Join(home, "hub")))
	endpoint, offline := remote.UserHub()
	return &Store{
		Endpoint: endpoint, Offline: offline,
		Token: strings.TrimSpace(cmp.Or(os.Getenv("HF_TOKEN"), string(token))),
		Cache: cache, Work: userdir.Work("models"),
	}
}

// Add fetches a model, and adds it to those of a job. hints are the strings in the job's script and arguments, which may
// name some of the model's files.
func (s *Store) Add(ctx context.Context, to *software.Models, ref Ref, hints []string) error {
	rev, err := s.fetch(ctx, ref, func(all revision) ([]file, error) { return needed(all.Files, ref.File, hints) })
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

// fetch makes sure that the cache has the chosen files of a model, and returns a revision that lists only those.
func (s *Store) fetch(ctx context.Context, ref Ref, choose func(revision) ([]file, error)) (revision, error) {
	memo := filepath.Join(s.Work, fmt.Sprintf("1-%s.json", task.Sum(fmt.Append(nil, s.Endpoint, " ", ref.Name, "@", ref.Revision))))
	all, err := s.revision(ctx, ref, memo)
	if err := cmp.Or(err, os.MkdirAll(s.Work, 0o700)); err != nil {
		return all, err
	}
	rev := all
	rev.Files, err = choose(all)
	if err := s.admit(rev.Files...); err != nil {
		return rev, err
	}
	for _, f := range rev.Files {
		local := filepath.Join(s.Cache, rev.path(ref, f))
		if info, err := os.Stat(local); err != nil || info.Size() != f.Size {
			if err := s.download(ctx, ref, rev.Commit, f, local); err != nil {
				return rev, fmt.Errorf("downloading %s: %w", f.Name, err)
			}
		}
	}
	if err != nil || !rev.fresh {
		return rev, err
	}
	text, err := json.Marshal(all) // only now, so that a failed upgrade changes nothing
	return rev, cmp.Or(err, fsutil.Save(memo, text, 0o600))
}

func (s *Store) admit(files ...file) error {
	var size int64
	for _, f := range files {
		size += f.Size
	}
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
	if cached, ok := s.cached(ref); ok && s.Offline && !s.Upgrade {
		return cached, nil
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

var commitSyntax = lazyregexp.New(`^[0-9a-f]{40}$`)

// check makes sure that the commit and the names are safe to use in paths.
func (r *revision) check() error {
	if !commitSyntax.MatchString(r.Commit) || len(r.Files) == 0 || slices.ContainsFunc(r.Files, func(f file) bool { return !filepath.IsLocal(f.Name) || f.Size < 0 }) {
		return errors.New("the hub's list of files is not valid")
	}
	return nil
}
