package publisher

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The names in a chain's folder.
const (
	chainManifestName = "chain.json"
	chainSpecName     = "chain.bin"
	stepsName         = "steps"
	resultName        = "result"
	earlierName       = "earlier"
)

// ChainManifest says what the folder of a chain holds, as JSON in the form of a Manifest.
type ChainManifest struct {
	Format     int            `json:"format"`
	Finished   bool           `json:"finished"` // false while the folder is written, or if that was interrupted
	Cluster    task.ClusterID `json:"cluster"`  // zero: it was run on one machine
	Chain      task.JobID     `json:"chain"`
	Name       string         `json:"name"`
	Project    string         `json:"project"`
	State      string         `json:"state"`                // running, done, stopped, cancelled
	ResultRoot task.Digest    `json:"result_root,omitzero"` // task.ChainRoot, once it is done
	SpecDigest task.Digest    `json:"spec_digest"`
	Steps      []ManifestStep `json:"steps"`

	Salt   task.JobID      `json:"id_salt,omitzero"` // see Manifest.Salt
	Inputs *ManifestInputs `json:"inputs,omitempty"`

	// Statement is like Manifest.Statement, for all jobs together. Read it with ChainFolder.Known.
	Statement *protocol.Statement `json:"statement,omitempty"`

	// Checksum is the SHA-256 of the manifest with 64 zeros in its place.
	Checksum string `json:"checksum"`
}

// ManifestStep lists the jobs of a step that a folder holds.
type ManifestStep struct {
	Name   string          `json:"name"`
	Rounds []ManifestRound `json:"rounds,omitempty"`
}

// ManifestRound is one of them.
type ManifestRound struct {
	Job    task.JobID `json:"job"`
	Marked bool       `json:"marked,omitempty"` // it went on from a result that was corrected later
}

func (m *ChainManifest) encode() ([]byte, error) {
	bare := *m
	bare.Checksum = noChecksum
	return withChecksum(&bare)
}

func decodeChainManifest(b []byte) (*ChainManifest, error) {
	m := &ChainManifest{}
	if err := unmarshalManifest(b, m); err != nil {
		return nil, err
	}
	if want, err := m.encode(); err != nil || !bytes.Equal(b, want) {
		return nil, fmt.Errorf("%w: checksum mismatch: the file was modified", ErrManifest)
	}
	return m, checkStatement(m.Statement)
}

func readChainManifest(root *os.Root) (*ChainManifest, error) {
	b, err := readRegular(root, chainManifestName, maxManifest)
	if err != nil {
		return nil, err
	}
	return decodeChainManifest(b)
}

// IsChainFolder reports whether a folder holds a chain's results.
func IsChainFolder(dir string) bool {
	return fsutil.Exists(filepath.Join(dir, chainManifestName)) && !fsutil.Exists(filepath.Join(dir, manifestName))
}

// roundFolder is where a job lies in its chain's folder. Its digits sort as the rounds do.
func roundFolder(s *task.Step, round uint32) string {
	if s.Rounds == 0 {
		return stepsName + "/" + s.Name
	}
	return fmt.Sprintf("%s/%s/%05d", stepsName, s.Name, round)
}

// ChainFolder is the folder of a chain's results. Each job of it is an ordinary fetched folder.
type ChainFolder struct {
	Dir      string
	Manifest ChainManifest
	Chain    *task.Chain

	writing *folder // nil where it is only read
	hasCopy bool    // Finish has filled result/
}

// ReadChainFolder reads what a folder says of its chain, and none of its jobs.
func ReadChainFolder(dir string) (*ChainFolder, error) {
	root, err := fsutil.OpenFolder(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	report := &Report{}
	f := (&verifier{root: root, report: report}).chain(dir)
	if err := report.err(); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return f, nil
}

// CreateChainFolder takes a folder for the chain that m names by cluster, id and project. The folder must be empty or
// hold the same chain; one that was run on this machine may have changed since, if it has kept its name.
func CreateChainFolder(dir string, m ChainManifest, chain *task.Chain) (_ *ChainFolder, err error) {
	spec := protocol.EncodeChain(chain)
	m.Format, m.Name, m.State, m.SpecDigest = ManifestFormat, chain.Name, "running", task.Sum(spec)
	m.Salt = cmp.Or(m.Salt, m.Chain)
	for _, s := range chain.Steps {
		m.Steps = append(m.Steps, ManifestStep{Name: s.Name})
	}
	f := &ChainFolder{Dir: dir, Manifest: m, Chain: chain}
	if f.writing, err = openFolder(dir, f.inspect); err != nil {
		return nil, err
	}
	if err := cmp.Or(f.writing.writeManifest(chainManifestName, f.Manifest.encode), f.writing.write(chainSpecName, true, spec)); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *ChainFolder) inspect(d *folder) error {
	old, err := readChainManifest(d.root)
	if errors.Is(err, fs.ErrNotExist) {
		return d.holdsOnly(isScratch)
	} else if err != nil {
		return fmt.Errorf("%w: %s: %s is damaged (%w), so the chain it belongs to is unknown; choose a new directory", ErrFolder, d.path, chainManifestName, err)
	}
	err = d.holdsOnly(func(name string) bool {
		return isScratch(name) || old.Inputs.owns(name) || slices.Contains([]string{chainManifestName, chainSpecName, stepsName, resultName, earlierName}, name)
	})
	m := &f.Manifest
	m.Statement, m.Inputs = nextStatement(old.Statement, m.Statement), cmp.Or(old.Inputs, m.Inputs)
	if err != nil || old.Cluster == m.Cluster && (old.Chain == m.Chain || m.Cluster.IsZero() && old.Name == m.Name) {
		return err
	}
	return fmt.Errorf("%w: %s contains a different chain, %s (%q); choose a new directory", ErrFolder, d.path, old.Chain, clip(old.Name))
}

// Close gives up a folder that was created.
func (f *ChainFolder) Close() { f.writing.close() }

// JobDir is the folder of a step's job in a round, counted from 1.
func (f *ChainFolder) JobDir(step int, round uint32) string {
	return filepath.Join(f.Dir, filepath.FromSlash(roundFolder(&f.Chain.Steps[step], round)))
}

// JobDirs returns the directories of all jobs that the manifest lists, each after those whose results it read.
func (f *ChainFolder) JobDirs() (dirs []string) {
	for i, s := range f.Manifest.Steps {
		for k := range s.Rounds {
			dirs = append(dirs, f.JobDir(i, uint32(k+1)))
		}
	}
	return dirs
}

// manifests returns the manifests of those jobs that can be read. VerifyChain reports the others.
func (f *ChainFolder) manifests() (all []*Manifest) {
	for _, dir := range f.JobDirs() {
		if m, _, err := manifestIn(dir); err == nil {
			all = append(all, m)
		}
	}
	return all
}

// Add notes that the next job of a step is in its folder.
func (f *ChainFolder) Add(step int, r ManifestRound) {
	f.Manifest.Steps[step].Rounds = append(f.Manifest.Steps[step].Rounds, r)
}

// Last is the folder of the job that ends a chain which is done.
func (f *ChainFolder) Last() string {
	last := len(f.Manifest.Steps) - 1
	return f.JobDir(last, uint32(len(f.Manifest.Steps[last].Rounds)))
}

// ResultDir is where Finish has left the result of a chain that is done: a copy at the top, if it is one task's.
func (f *ChainFolder) ResultDir() string {
	if f.hasCopy {
		return filepath.Join(f.Dir, resultName)
	}
	return f.Last()
}

// Finish ends the writing in a state. The root is that of the jobs that were added, if it is "done". Jobs that an
// earlier form of the chain has left are removed.
func (f *ChainFolder) Finish(ctx context.Context, state string, root task.Digest) error {
	f.Manifest.State, f.Manifest.ResultRoot = state, root
	for _, name := range f.strays(f.writing.root) {
		if err := f.Discard(filepath.Join(f.Dir, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	if err := f.copyResult(ctx); err != nil {
		return fmt.Errorf("copying the last result: %w", err)
	}
	f.Manifest.Finished = true
	return f.writing.writeManifest(chainManifestName, f.Manifest.encode)
}

// CopyTo copies the jobs that the manifest lists into dir, which must be empty or hold the same chain. It then calls
// addMore, which may add another job to the copy.
func (f *ChainFolder) CopyTo(ctx context.Context, dir string, addMore func(to *ChainFolder) error) error {
	m := &f.Manifest
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if old, err := ReadChainFolder(dir); err == nil && old.Manifest.Chain != m.Chain {
		return fmt.Errorf("%w: %s holds the results of chain %s; choose a new directory", ErrFolder, dir, old.Manifest.Chain)
	}
	to, err := CreateChainFolder(dir, ChainManifest{Cluster: m.Cluster, Chain: m.Chain, Project: m.Project, Statement: m.Statement}, f.Chain)
	if err != nil {
		return err
	}
	defer to.Close()
	for i, s := range m.Steps {
		for k, round := range s.Rounds {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := f.CopyJob(to, i, uint32(k+1)); err != nil {
				return err
			}
			to.Add(i, round)
		}
	}
	if err := addMore(to); err != nil {
		return err
	}
	return to.Finish(ctx, m.State, m.ResultRoot)
}

// CopyJob copies a finished job's directory into another folder of the same chain, replacing any earlier copy.
func (f *ChainFolder) CopyJob(to *ChainFolder, step int, round uint32) error {
	if err := to.Discard(to.JobDir(step, round)); err != nil {
		return err
	}
	return os.CopyFS(to.JobDir(step, round), os.DirFS(f.JobDir(step, round)))
}

// strays are the names below steps/ that belong to none of the manifest's jobs.
func (f *ChainFolder) strays(root *os.Root) (names []string) {
	jobs, parents := map[string]bool{}, map[string]bool{}
	for i, s := range f.Manifest.Steps {
		for k := range s.Rounds {
			jobs[roundFolder(&f.Chain.Steps[i], uint32(k+1))], parents[stepsName+"/"+s.Name] = true, true
		}
	}
	var walk func(dir string)
	walk = func(dir string) {
		entries, _ := readFolder(root, dir) // what is missing is told where it is needed
		for _, e := range entries {
			switch name := dir + "/" + e.Name(); {
			case fsutil.IsLitter(e.Name()) || jobs[name] && e.IsDir():
			case parents[name] && e.IsDir():
				walk(name)
			default:
				names = append(names, name)
			}
		}
	}
	walk(stepsName)
	return names
}

// Discard removes the folder of a job, or that of a step with its rounds. It refuses where there are others' files.
func (f *ChainFolder) Discard(dir string) error {
	rounds, err := roundsIn(dir)
	if err != nil {
		return err
	}
	for _, round := range rounds {
		if err := f.Discard(round); err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}

// roundsIn returns the directories of the rounds in dir. It fails if dir has files that Sheaf did not write.
func roundsIn(dir string) (rounds []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("%w: %s does not belong to the chain's results; move it elsewhere", ErrFolder, dir)
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case ownName.MatchString(name) || fsutil.IsLitter(name):
		case e.IsDir() && strings.Trim(name, "0123456789") == "":
			rounds = append(rounds, filepath.Join(dir, name))
		default:
			return nil, fmt.Errorf("%w: %s does not belong to the chain's results; move it elsewhere", ErrFolder, filepath.Join(dir, name))
		}
	}
	return rounds, nil
}

// copied are the files of a chain's last job that result/ holds, by their names in it.
func copied(last *JobFolder) (files []task.OutputFile) {
	if r := last.Result(); r.Tasks == 1 && len(r.Outputs) == 1 {
		return r.Outputs[0].Outputs
	}
	return nil
}

func (f *ChainFolder) copyResult(ctx context.Context) error {
	for _, name := range []string{task.OutputStdout, task.OutputStderr, task.OutputDir} {
		if err := f.writing.root.RemoveAll(path.Join(resultName, name)); err != nil {
			return err
		}
	}
	if f.writing.removeEmpty(resultName); f.Manifest.State != stateDone {
		return nil
	}
	last, err := ReadJobFolder(f.Last())
	if err != nil {
		return err
	}
	for _, file := range copied(last) {
		f.hasCopy = true
		name := resultName + "/" + file.Name
		if err := f.writing.mkdirs(name); err != nil {
			return err
		}
		err := f.writing.replace(name, false, func(w io.Writer) error { return taskFile{file, last}.copy(ctx, w) })
		if err != nil {
			return err
		}
	}
	return nil
}
