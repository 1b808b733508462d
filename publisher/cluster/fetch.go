package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Fetch downloads a job's results into dir; see publisher.Backend.
func (c *Client) Fetch(ctx context.Context, id task.JobID, dir string) (err error) {
	defer markInterrupted(ctx, &err)
	j, err := c.KeptJob(ctx, id)
	if err == nil {
		err = c.WarnOfOtherJobs(ctx, j, c.logf)
	}
	if err != nil {
		return err
	}
	return c.Download(ctx, j, dir, publisher.FetchOptions{})
}

// WarnOfOtherJobs calls warn if a job's results are only a part of a sweep.
func (c *Client) WarnOfOtherJobs(ctx context.Context, j protocol.JobView, warn func(format string, args ...any)) error {
	others, err := c.OtherJobs(ctx, j)
	switch {
	case err != nil:
	case len(others) > 0:
		warn("Job %s is only a part of its sweep. Fetch %s separately, or see all rows with sheaf job table.", j.Job, table.JobsText(others))
	case !j.Continues.IsZero():
		warn("Job %s is only a part of its sweep. The other results were forgotten (deleted).", j.Job)
	}
	return err
}

// Download is like Fetch, but takes options. It downloads wrong or unchecked results too, before it returns their error.
func (c *Client) Download(ctx context.Context, j protocol.JobView, dir string, options publisher.FetchOptions) error {
	report, err := c.Check(ctx, table.Reader{}, j)
	if err == nil {
		_, err = c.DownloadChecked(ctx, report, j, dir, options)
	}
	return cmp.Or(err, report.Err())
}

// DownloadChecked is Download for results that a report covers. It leaves the report's error to the caller.
func (c *Client) DownloadChecked(ctx context.Context, report referee.Report, j protocol.JobView, dir string, options publisher.FetchOptions) (*publisher.Fetched, error) {
	if report.State != "" {
		options.Statement = &report.Statement
	}
	f, err := c.download(ctx, j, dir, options)
	if err != nil || !report.Checked() {
		return f, err
	}
	dirs := []string{dir}
	if f.Folder != nil {
		dirs = f.Folder.JobDirs()
	}
	for _, dir := range dirs {
		err = cmp.Or(err, report.ConfirmFolder(dir))
	}
	if err != nil { // the statement is about other results, so it must not stay
		options.Statement = nil
		_, failed := c.download(ctx, j, dir, options)
		return nil, errors.Join(err, failed)
	}
	return f, nil
}

func (c *Client) download(ctx context.Context, j protocol.JobView, dir string, options publisher.FetchOptions) (*publisher.Fetched, error) {
	from := c.Source()
	if c.Owns(j) {
		from = ownSource{source{c}}
	}
	if j.Chain == nil {
		return publisher.Fetch(ctx, from, j.Job, dir, options)
	}
	chain, err := c.chain(ctx, j.Job)
	if err != nil {
		return nil, err
	}
	return publisher.FetchChain(ctx, from, &j, chain, dir, options)
}

// Source returns the cluster as a source of public results.
func (c *Client) Source() publisher.Source { return source{c} }

type source struct{ *Client }

func (s source) Cluster(ctx context.Context) (task.ClusterID, error) {
	if known := s.account.Remote.Contact().View.Cluster; !known.IsZero() {
		return known, nil
	}
	v, err := s.account.Remote.Cluster(ctx)
	return v.Cluster, err
}

func (s source) Spec(ctx context.Context, id task.JobID) ([]byte, error) {
	return s.account.Read(ctx, protocol.SpecPath(id), protocol.MaxSpec)
}

func (s source) Results(ctx context.Context, id task.JobID, level uint8, from uint64, limit int) (page protocol.ResultPage, err error) {
	err = s.account.Remote.GetJSON(ctx, protocol.ResultsPath(id, level, from, limit), &page, nil)
	return page, err
}

func (s source) Errata(ctx context.Context, id task.JobID, from uint64, limit int) (page protocol.ErratumPage, err error) {
	err = s.account.Remote.GetJSON(ctx, protocol.ErrataPath(id, from, limit), &page, nil)
	return page, err
}

func (s source) Sheaves(ctx context.Context, id task.JobID, level uint8, from uint64, limit int) (page protocol.SheafPage, err error) {
	err = s.account.Remote.GetJSON(ctx, protocol.SheavesPath(id, level, from, limit), &page, nil)
	return page, err
}

func (s source) Blob(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	return s.account.Read(ctx, protocol.PathBlobs+digest.String(), limit)
}

// Keys returns the published keys of some epochs, each with a proof that it is in the public log.
func (s source) Keys(ctx context.Context, epochs []uint32) (keys publisher.ProvedKeys, err error) {
	entries := map[uint32]uint64{}
	for _, epoch := range epochs {
		b, err := s.account.Read(ctx, protocol.KeyPath(epoch), 32)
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
	if keys.Log, err = publiclog.ReadKey(ctx, s.account.Log()); err != nil {
		return keys, err
	}
	r, err := publiclog.Open(ctx, s.account.Log(), keys.Log)
	if err != nil {
		return keys, err
	}
	keys.Proofs = map[uint32][]byte{}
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
	return s.account.Open(ctx, protocol.OutputPath(id, level, index, file), 0, nil)
}

// ownSource implements publisher.ProvisionalSource for the job's publisher.
type ownSource struct{ source }

func (s ownSource) AcceptedResults(ctx context.Context, id task.JobID, from uint64, limit int) (protocol.ResultPage, error) {
	return s.account.ResultPage(ctx, id, 0, protocol.ResultsQuery{From: from, Limit: limit})
}

func (s ownSource) AcceptedOutput(ctx context.Context, id task.JobID, index uint64, file int) (io.ReadCloser, error) {
	return s.account.Open(ctx, protocol.AcceptedOutputPath(id, 0, index, file), 0, s.account.Key)
}
