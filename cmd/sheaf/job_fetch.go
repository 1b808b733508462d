package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type jobFetchCommand struct {
	Job         jobName `arg:"" help:"The job's id or name."`
	Out         string  `help:"Folder for the results: a new or empty one, or that of an earlier fetch of the same job." required:"" placeholder:"DIR"`
	OnlyReduced bool    `help:"If the job has a reduction, fetch only its output."`
	OnlyLast    bool    `help:"If it is a chain, fetch only its last job."`
	serverFlags
}

func (c *jobFetchCommand) Run(a *app) error {
	terminal.OutliveReaders()
	s, id, err := c.readerOf(a, c.Job)
	if err != nil {
		return err
	}
	j, err := s.keptJob(a.Context, id)
	if err == nil && j.Chain != nil && c.OnlyLast {
		j, err = c.lastOf(a, s, j)
	}
	if err != nil {
		return err
	}
	if j.Chain != nil {
		return c.fetchChain(a, s, j)
	}
	return c.fetch(a, s, s.sourceFor(j), j.Job)
}

// continuable says of a fetch that broke off that it can go on.
func continuable(err error) error {
	if errors.Is(err, remote.ErrUnreachable) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w; run the same command again to continue", err)
	}
	return err
}

// fetchedJSON is what --json says of the numbers of a fetch.
func fetchedJSON(f *publisher.Fetched) map[string]any {
	return map[string]any{
		"files": f.Files, "bytes": f.Bytes, "reused": f.Reused, "results": f.Released, "errors": f.Errors, "failed": f.Failed,
		"without_output": f.Empty, "reduction_errors": f.Unreduced, "reduced": f.Reduced,
	}
}

func (c *jobFetchCommand) fetch(a *app, s *session, from publisher.Source, id task.JobID) error {
	width, people := a.Width()
	last := time.Now()
	progress := func(p publisher.Progress) {
		if people && time.Since(last) > 200*time.Millisecond {
			last = time.Now()
			line := fmt.Sprintf("%s %d of %d outputs, %s", terminal.Bar(p.Files, p.AllFiles, 24), p.Files, p.AllFiles, quantity.BytesText(p.Bytes))
			fmt.Fprintf(a.Stdout, "\r\x1b[K%s", terminal.ClipLine(line, width))
		}
	}
	f, err := publisher.Fetch(a.Context, from, id, c.Out, publisher.FetchOptions{OnlyReduced: c.OnlyReduced, Progress: progress})
	if people {
		fmt.Fprint(a.Stdout, "\r\x1b[K")
	}
	if err != nil {
		return continuable(err)
	}
	m := f.Manifest
	if a.JSON {
		v := fetchedJSON(f)
		v["job"], v["out"], v["state"], v["complete"] = id, c.Out, m.State, m.Complete()
		for name, root := range map[string]task.Digest{"result_root": m.ResultRoot, "reduce_root": m.ReduceRoot} {
			if !root.IsZero() {
				v[name] = root
			}
		}
		if m.Errata != nil {
			v["errata"] = m.Errata.Count
		}
		if m.Provisional != nil {
			v["provisional"] = m.Provisional.Count
		}
		if m.HasTable() {
			v["table"] = filepath.Join(c.Out, publisher.TableName)
		}
		a.Print(v)
		return nil
	}
	a.Say("Fetched %s (%s) into %s.", outputsText(f.Files, f.Reduced), quantity.BytesText(f.Bytes), c.Out)
	shortfall{Tasks: f.Released, Errors: f.Errors, Failed: f.Failed, Empty: f.Empty, Unreduced: f.Unreduced}.tell(a, id, s.servers)
	switch l := m.Levels[0]; {
	case m.Complete():
	case m.State == "cancelled":
		a.Say("The job was cancelled when %d of %s were final. There will be no more.", l.Released, terminal.Plural(l.Tasks, "task"))
	default:
		a.Say("The job is %s; %d of %s are final so far.", m.State, l.Released, terminal.Plural(l.Tasks, "task"))
	}
	if p := m.Provisional; p != nil {
		a.Say("Not final:    %s, in %s; provisional.ndjson lists them.", terminal.Plural(p.Count, "result"), filepath.Join(c.Out, "provisional"))
		if m.State == "running" {
			a.Say("Fetch into the same folder again later: final results then take their place.")
		}
	}
	if m.HasTable() {
		a.Say("Table:        %s", filepath.Join(c.Out, publisher.TableName))
	} else if m.Spec.Collect == task.CollectTable && !c.OnlyReduced {
		a.Say("There is no %s: a table holds at most %s tasks.", publisher.TableName, quantity.Grouped(table.MaxRows))
	}
	if e := m.Errata; e != nil {
		a.Say("%s turned out to be wrong after they became final. The files stay as they were, because the result root covers them. The right ones are in %s; errata.ndjson lists them.",
			terminal.Plural(e.Count, "result"), filepath.Join(c.Out, "errata"))
	}
	if !m.ResultRoot.IsZero() {
		a.Say("Result root:  %s", m.ResultRoot)
	}
	a.Say("Check it at any time, offline, with: sheaf verify %s", terminal.ShellWord(c.Out))
	return nil
}

// shortfall is how many tasks of a job did not end with 0.
type shortfall struct {
	Tasks  uint64 // with a result
	Errors uint64 // the program ended with an error or a trap
	Failed uint64 // the attempts ran out
	Empty  uint64 // of both: left no output

	Unreduced uint64 // tasks of the reduction that did not end with 0
}

// tell says how many tasks lack an output and how to see why; nothing where all is well. servers are the cluster's, as
// --server takes them.
func (f shortfall) tell(a *app, job task.JobID, servers string) {
	if f.Errors+f.Failed+f.Unreduced == 0 {
		return
	}
	var kinds []string
	if f.Errors > 0 {
		kinds = append(kinds, fmt.Sprintf("%d ended with an error of the program", f.Errors))
	}
	if f.Failed > 0 {
		kinds = append(kinds, fmt.Sprintf("%d failed because the attempts ran out", f.Failed))
	}
	if len(kinds) > 0 {
		text := strings.Join(kinds, " and ")
		if f.Empty > 0 {
			text += fmt.Sprintf("; %d of them left no output", f.Empty)
		}
		a.Say("Not all tasks ended well: of %s, %s.", terminal.Plural(f.Tasks, "task"), text)
	}
	if f.Unreduced > 0 {
		a.Say("Not all of the reduction ended well: %s of it ended with an error of the program, or failed.", terminal.Plural(f.Unreduced, "task"))
	}
	a.Say("See why with:  sheaf job show %s --server %s", job, servers)
}

// outputsText is a number of outputs, with those of the reduction told apart: otherwise there would be more outputs
// than results.
func outputsText(files, reduced uint64) string {
	text := terminal.Plural(files, "output")
	if reduced > 0 {
		text += fmt.Sprintf(", %d of them of the reduction", reduced)
	}
	return text
}

// source is where a fetch gets a job from. Each method reads what its name says (publisher.Source).
type source struct{ *session }

func (s source) Cluster(ctx context.Context) (task.ClusterID, error) {
	v, err := s.Remote.Cluster(ctx)
	return v.Cluster, err
}

func (s source) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	return s.job(ctx, id)
}

// Spec returns a job's specification as it was submitted.
func (s source) Spec(ctx context.Context, id task.JobID) ([]byte, error) {
	return s.read(ctx, protocol.SpecPath(id), protocol.MaxSpec)
}

func (s source) Results(ctx context.Context, id task.JobID, level uint8, from uint64, limit int) (page protocol.ResultPage, err error) {
	err = s.Remote.GetJSON(ctx, protocol.ResultsPath(id, level, from, limit), &page, nil)
	return page, err
}

func (s source) Errata(ctx context.Context, id task.JobID, from uint64, limit int) (page protocol.ErratumPage, err error) {
	err = s.Remote.GetJSON(ctx, protocol.ErrataPath(id, from, limit), &page, nil)
	return page, err
}

func (s source) Sheaves(ctx context.Context, id task.JobID, level uint8, from uint64, limit int) (page protocol.SheafPage, err error) {
	err = s.Remote.GetJSON(ctx, protocol.SheavesPath(id, level, from, limit), &page, nil)
	return page, err
}

func (s source) Blob(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	return s.read(ctx, protocol.PathBlobs+digest.String(), limit)
}

// Keys returns the keys of epochs that are public, each proved to be in the log.
func (s source) Keys(ctx context.Context, epochs []uint32) (keys publisher.ProvedKeys, err error) {
	entries := map[uint32]uint64{}
	for _, epoch := range epochs {
		b, err := s.read(ctx, protocol.KeyPath(epoch), 32)
		if protocol.HasCode(err, protocol.CodeNotFound) {
			continue
		}
		if err == nil {
			entries[epoch], err = strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
		}
		if err != nil {
			return keys, fmt.Errorf("epoch %d: %w", epoch, err)
		}
	}
	log := logFlags{}
	r, err := log.read(ctx, logFiles(s))
	if err != nil {
		return keys, err
	}
	keys = publisher.ProvedKeys{Log: log.Key, Proofs: map[uint32][]byte{}}
	for epoch, entry := range entries {
		p, err := r.Prove(ctx, entry)
		if err != nil {
			return keys, err
		}
		keys.Proofs[epoch] = p.Text()
	}
	return keys, nil
}

func (s source) Output(ctx context.Context, id task.JobID, level uint8, index uint64, file int) (io.ReadCloser, error) {
	b := s.blob(ctx, protocol.OutputPath(id, level, index, file), nil)
	return b, b.open()
}

// ownSource is that of the job's publisher (publisher.ProvisionalSource).
type ownSource struct{ source }

func (s *session) sourceFor(j protocol.JobView) publisher.Source {
	if s.published(j) {
		return ownSource{source{s}}
	}
	return source{s}
}

func (s ownSource) AcceptedResults(ctx context.Context, id task.JobID, from uint64, limit int) (protocol.ResultPage, error) {
	return get[protocol.ResultPage](ctx, s.session, protocol.ResultsQuery{From: from, Limit: limit, Accepted: true}.Path(id, 0))
}

func (s ownSource) AcceptedOutput(ctx context.Context, id task.JobID, index uint64, file int) (io.ReadCloser, error) {
	b := s.blob(ctx, protocol.AcceptedOutputPath(id, 0, index, file), s.Key)
	return b, b.open()
}

// remoteBlob is a blob, or an output, that is read from whichever coordinator answers: where one breaks off, another
// goes on.
type remoteBlob struct {
	openAt func(at int64) (left int64, body io.ReadCloser, err error)
	at     int64
	size   int64
	vain   int // openings in a row that brought nothing
	body   io.ReadCloser
}

// mostVain is how many openings may bring nothing before a reading ends.
const mostVain = 5

// blob is what is at a path, and never changes. It has to be opened.
func (s *session) blob(ctx context.Context, path string, key ed25519.PrivateKey) *remoteBlob {
	return &remoteBlob{openAt: func(at int64) (int64, io.ReadCloser, error) { return s.Remote.Open(ctx, path, at, key) }}
}

func (b *remoteBlob) open() error {
	left, body, err := b.openAt(b.at)
	if err != nil {
		return err
	}
	b.size, b.body = b.at+left, body
	return nil
}

func (b *remoteBlob) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.at += int64(n)
	if n > 0 {
		b.vain = 0
	}
	switch {
	case err == nil:
		return n, nil
	case b.at >= b.size:
		return n, io.EOF
	case b.vain == mostVain && errors.Is(err, io.EOF):
		return n, io.ErrUnexpectedEOF
	case b.vain == mostVain:
		return n, err
	}
	b.vain++
	_ = b.body.Close() // it broke off already
	return n, b.open()
}

func (b *remoteBlob) Close() error {
	if b.body == nil {
		return nil
	}
	return b.body.Close()
}
