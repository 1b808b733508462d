package publisher

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ManifestFormat is the format of the directories that this version writes. It reads all earlier ones too.
const ManifestFormat = 3

// maxManifest is in bytes: a specification of protocol.MaxSpec is at most six times as long as JSON.
const maxManifest = 4 << 20

// ErrManifest is wrapped by the error about a manifest that cannot be read.
var ErrManifest = errors.New("manifest cannot be read")

// The values of Manifest.Outputs.
const (
	OutputsAll     = "all"     // of level 0, and of the last level of a reduction
	OutputsReduced = "reduced" // of the last level of a reduction alone
)

// Manifest says what a fetched folder holds, as JSON in one form: this order, two spaces, a newline at the end.
type Manifest struct {
	Format      int                  `json:"format"`
	Finished    bool                 `json:"finished"` // false while a fetch is under way, or was interrupted
	Cluster     task.ClusterID       `json:"cluster"`
	Job         task.JobID           `json:"job"`
	Name        string               `json:"name"`
	Project     string               `json:"project"`
	Publisher   task.Key             `json:"publisher"`
	State       string               `json:"state"`   // of the job when it was fetched: running, done, cancelled
	Outputs     string               `json:"outputs"` // whose outputs are here: OutputsAll, OutputsReduced
	ResultRoot  task.Digest          `json:"result_root,omitzero"`
	ReduceRoot  task.Digest          `json:"reduce_root,omitzero"`
	Levels      []ManifestLevel      `json:"levels"`                // none before Finished
	Evidence    *ManifestEvidence    `json:"evidence,omitempty"`    // of a job with a bound on wrong results
	Errata      *ManifestErrata      `json:"errata,omitempty"`      // of a job of which some turned out to be wrong since
	Provisional *ManifestProvisional `json:"provisional,omitempty"` // of a job of which some were decided and not final
	Table       *ManifestTable       `json:"table,omitempty"`       // of a job with collect: table
	SpecDigest  task.Digest          `json:"spec_digest"`
	Spec        SpecText             `json:"spec"`

	// Sites counts the results in the directory that were confirmed within a trusted site.
	Sites []protocol.SiteResults `json:"confirmed_within,omitempty"`

	// Refuted is set if, when the job was fetched, a referee had stopped it or found wrong results that were not corrected.
	Refuted bool `json:"refuted,omitempty"`

	// Salt is for task.JobIDOf. It is the ID itself if that does not cover the specification, and zero before format 3.
	Salt          task.JobID      `json:"id_salt,omitzero"`
	CommitmentKey string          `json:"commitment_log_key,omitempty"` // of the public log that has a private job's commitment
	Inputs        *ManifestInputs `json:"inputs,omitempty"`

	// Statement is what the directory's author knew about the results. A chain's jobs have none. Read it with Known.
	Statement *protocol.Statement `json:"statement,omitempty"`

	// Checksum is the SHA-256 of the manifest with 64 zeros in its place.
	Checksum string `json:"checksum"`
}

// ManifestLevel says what a folder holds of one level.
type ManifestLevel struct {
	Level    uint8       `json:"level"`
	Tasks    uint64      `json:"tasks"`
	Released uint64      `json:"released"` // with a result here
	Failed   uint64      `json:"failed"`   // of the released ones
	Root     task.Digest `json:"root,omitzero"`
	Results  string      `json:"results"` // name of the file
	Digest   task.Digest `json:"digest"`  // of the file
	Bytes    int64       `json:"bytes"`   // of the file
}

// ManifestEvidence says what a folder holds of how level 0 was checked.
type ManifestEvidence struct {
	Root   task.Digest `json:"root,omitzero"`     // over the digests of its sheaves; missing where there is none yet
	LogKey string      `json:"log_key,omitempty"` // of the public log that has the keys of lots; missing where none was needed
}

// Complete reports whether every task of every level has its result.
func (m *Manifest) Complete() bool {
	for _, l := range m.Levels {
		if l.Released != l.Tasks {
			return false
		}
	}
	return m.Finished
}

func (m *Manifest) predatesFormat3() bool { return m.Format < 3 }

func (m *Manifest) onlyReduced() bool { return m.Outputs == OutputsReduced }

var noChecksum = strings.Repeat("0", 64)

// encode is the manifest's one form, with its checksum.
func (m *Manifest) encode() ([]byte, error) {
	bare := *m
	bare.Checksum = noChecksum
	return withChecksum(&bare)
}

// withChecksum encodes a manifest that ends with noChecksum, and fills that in.
func withChecksum(bare any) ([]byte, error) {
	b, err := encodeJSON(bare)
	if err != nil {
		return nil, err
	}
	at := bytes.LastIndex(b, []byte(noChecksum))
	copy(b[at:], task.Sum(b).String())
	return b, nil
}

func encodeJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(v)
	return b.Bytes(), err
}

// decodeManifest reads a manifest. damaged: it was read, but its bytes were changed; err: it cannot be read.
func decodeManifest(b []byte) (m *Manifest, damaged, err error) {
	m = &Manifest{}
	if err := unmarshalManifest(b, m); err != nil {
		return nil, nil, err
	}
	want, err := m.encode()
	if err != nil || !bytes.Equal(b, want) {
		damaged = errors.New("checksum mismatch")
	}
	return m, damaged, cmp.Or(m.check(), checkStatement(m.Statement))
}

// unmarshalManifest decodes the manifest of a job or a chain, if this version knows its format.
func unmarshalManifest(b []byte, manifest any) error {
	var probe struct {
		Format int `json:"format"`
	}
	err := json.Unmarshal(b, &probe)
	switch {
	case err != nil:
	case probe.Format > ManifestFormat:
		err = fmt.Errorf("it uses format %d, but this version reads format %d; update sheaf", probe.Format, ManifestFormat)
	case probe.Format < 1:
		err = errors.New("it does not state its format")
	default:
		err = json.Unmarshal(b, manifest)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrManifest, err)
	}
	return nil
}

// check refuses what contradicts itself.
func (m *Manifest) check() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrManifest, fmt.Sprintf(format, args...))
	}
	if m.Outputs != OutputsAll && m.Outputs != OutputsReduced {
		return bad("outputs: %q is neither %s nor %s", clip(m.Outputs), OutputsAll, OutputsReduced)
	}
	if !m.Finished {
		return nil
	}
	if len(m.Levels) == 0 {
		return bad("no levels are listed")
	}
	for i, l := range m.Levels {
		switch {
		case int(l.Level) != i || l.Results != resultsName(l.Level):
			return bad("level %d is listed in place of level %d, or refers to the wrong file", l.Level, i)
		case l.Tasks == 0 || l.Tasks > task.MaxTasks || l.Released > l.Tasks || l.Failed > l.Released || l.Bytes < 0:
			return bad("level %d: impossible counts: %d of %d tasks released, %d failed", i, l.Released, l.Tasks, l.Failed)
		case l.Root.IsZero() == (l.Released == l.Tasks):
			return bad("level %d: must have a root if and only if all its tasks are released", i)
		}
	}
	last := m.Levels[len(m.Levels)-1]
	if m.ResultRoot != m.Levels[0].Root || last.Level > 0 && m.ReduceRoot != last.Root || last.Level == 0 && !m.ReduceRoot.IsZero() {
		return bad("the job's roots do not match the roots of its levels")
	}
	return nil
}

// readManifest reads the manifest of a folder. It is fs.ErrNotExist where there is none.
func readManifest(root *os.Root) (m *Manifest, damaged, err error) {
	b, err := readRegular(root, manifestName, maxManifest)
	if err != nil {
		return nil, nil, err
	}
	return decodeManifest(b)
}

// manifestIn is like readManifest, for a directory that is not open.
func manifestIn(dir string) (m *Manifest, damaged, err error) {
	b, _ := fsutil.ReadRegular(filepath.Join(dir, manifestName), maxManifest) // decoding reports an unreadable file
	return decodeManifest(b)
}

// ResultLine is one line of a file of results: a protocol.ResultView in version 1 of the folder's format. A type of its
// own keeps old folders readable.
type ResultLine struct {
	Index    uint64          `json:"index"`
	Verdict  string          `json:"verdict"` // accepted, failed
	Why      string          `json:"why,omitempty"`
	Exit     task.Exit       `json:"exit"`
	Ended    string          `json:"ended"` // the exit in words
	Output   task.Digest     `json:"output,omitzero"`
	Work     uint64          `json:"work"`
	Attempts int             `json:"attempts"`
	Agreed   int             `json:"agreed"`
	Wrong    int             `json:"wrong"`
	Files    task.OutputList `json:"files,omitempty"`

	ReusedFrom *protocol.TaskName `json:"reused_from,omitempty"`
	Site       task.Key           `json:"confirmed_within,omitzero"`
}

// newResultLine takes a coordinator's result. What follows from other fields is written anew.
func newResultLine(v protocol.ResultView) ResultLine {
	l := ResultLine{
		Index: v.Index, Verdict: v.Verdict, Why: cleanText(v.Why), Exit: v.Exit, Output: v.Output, Work: v.Work,
		Attempts: v.Attempts, Agreed: v.Agreed, Wrong: v.Wrong, Files: v.Files, ReusedFrom: v.ReusedFrom, Site: v.Site,
	}
	if l.Verdict == protocol.VerdictFailed {
		l.Exit = task.ExitFailed
	}
	l.Ended = l.Exit.String()
	return l
}

// check refuses a line that no released task can have, or with other files than were voted on.
func (l *ResultLine) check(tasks uint64) error {
	if l.Index >= tasks {
		return fmt.Errorf("task %d: the level has only %d tasks", l.Index, tasks)
	}
	if l.Attempts < 0 || l.Agreed < 0 || l.Wrong < 0 {
		return fmt.Errorf("task %d: negative attempt count", l.Index)
	}
	switch l.Verdict {
	case protocol.VerdictFailed:
		if l.Exit != task.ExitFailed || !l.Output.IsZero() || len(l.Files) > 0 {
			return fmt.Errorf("task %d: marked as failed, but has a result", l.Index)
		}
		return nil
	case protocol.VerdictAccepted:
	default:
		return fmt.Errorf("task %d: the verdict %q is neither accepted nor failed", l.Index, clip(l.Verdict))
	}
	if !l.Exit.Valid() {
		return fmt.Errorf("task %d: invalid exit code %d", l.Index, uint16(l.Exit))
	}
	if err := l.Files.Check(); err != nil {
		return fmt.Errorf("task %d: %w", l.Index, err)
	}
	if got := l.Files.Digest(); got != l.Output {
		return fmt.Errorf("task %d: its file list has digest %s, but the accepted result has %s", l.Index, got, l.Output)
	}
	return nil
}

func (l *ResultLine) leaf() []byte {
	if l.Verdict == protocol.VerdictFailed {
		return task.FailedLeaf(l.Index)
	}
	return task.Leaf(l.Index, l.Exit, l.Output)
}

// maxResultLine is in bytes: MaxOutputFiles names, digests and sizes take 400 KiB.
const maxResultLine = 1 << 20

var errBadLine = errors.New("invalid line")

// scanWholeLines is a bufio.SplitFunc that keeps each newline, and rejects a last line without one.
func scanWholeLines(b []byte, end bool) (int, []byte, error) {
	if i := bytes.IndexByte(b, '\n') + 1; i > 0 {
		return i, b[:i], nil
	}
	if end && len(b) > 0 {
		return 0, nil, fmt.Errorf("%w: unexpected end of file", errBadLine)
	}
	return 0, nil, nil
}

// readFinishedManifest returns the manifest of a job's directory, or an error if it is damaged or unfinished.
// An unfinished manifest is returned together with the error.
func readFinishedManifest(root *os.Root, dir string) (*Manifest, error) {
	m, damaged, err := readManifest(root)
	if err = cmp.Or(err, damaged); err != nil {
		return nil, fmt.Errorf("%s is not a valid results directory from sheaf job fetch: %w", dir, err)
	}
	if !m.Finished {
		return m, fmt.Errorf("%s is incomplete: the command that wrote it was interrupted; run that command again", dir)
	}
	return m, nil
}
