package publisher

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// fetchErrata lists the job's corrections, and makes room for their outputs. The list is replaced last, so that an
// interrupted fetch still knows the files of earlier corrections.
func (f *fetcher) fetchErrata(ctx context.Context) error {
	list, err := f.listErrata(ctx)
	if len(list) == 0 || err != nil {
		return err
	}
	if f.errata, err = decodeErrata(list, f.spec); err != nil {
		return wrongAnswer("%v", err)
	}
	b, _ := readRegular(f.dir.root, errataLinesName, maxErrata) // Verify names what a damaged list leaves behind
	earlier, _ := decodeErrata(b, f.spec)
	for _, o := range f.manifest.outputs() {
		err := readResults(f.dir.root, resultsName(o.level), f.spec.Count(o.level), func(l *ResultLine) error {
			return f.setAside(ctx, o, l, earlier)
		})
		if err != nil {
			return err
		}
	}
	f.manifest.Errata = &ManifestErrata{Count: uint64(len(f.errata)), Digest: task.Sum(list)}
	return f.dir.write(errataLinesName, true, list)
}

// listErrata returns the contents of errata.ndjson.
func (f *fetcher) listErrata(ctx context.Context) ([]byte, error) {
	var lines bytes.Buffer
	for from, done := uint64(0), f.view.Errata == 0; !done; {
		page, err := f.source.Errata(ctx, f.job, from, protocol.MaxPage)
		if err != nil {
			return nil, err
		}
		if !page.Done && page.Next <= from {
			return nil, wrongAnswer("the page of errata starting at %d is followed by a page starting at %d", from, page.Next)
		}
		for _, v := range page.Errata {
			e, err := f.erratum(ctx, v)
			if err != nil {
				return nil, fmt.Errorf("task %d of level %d: %w", v.Index, v.Level, err)
			}
			if err := encodeLine(&lines, e); err != nil {
				return nil, err
			}
		}
		from, done = page.Next, page.Done
	}
	return lines.Bytes(), nil
}

func (f *fetcher) erratum(ctx context.Context, v protocol.ErratumView) (*ErratumLine, error) {
	page, err := f.source.Results(ctx, v.By.Job, 0, v.By.Task, 1)
	if err != nil {
		return nil, err
	}
	if len(page.Results) != 1 || page.Results[0].Index != v.By.Task {
		return nil, wrongAnswer("the corrected result should come from task %d of job %s, but that task has no result", v.By.Task, v.By.Job)
	}
	return &ErratumLine{Level: v.Level, Index: v.Index, Was: v.Was, Now: v.Now, By: v.By, Files: page.Results[0].Files}, nil
}

// setAside saves the original outputs of a result that has a correction. It then removes those files of earlier fetches
// that the correction will not replace.
func (f *fetcher) setAside(ctx context.Context, o outputs, original *ResultLine, earlier errata) error {
	right, index := f.errata.apply(o.level, original), original.Index
	if right == original {
		return nil
	}
	f.meter.add(Progress{AllFiles: uint64(len(original.Files))})
	lost := f.lost.count
	err := f.files(ctx, originalsFolder(o.level, index), original.Files, wanted{job: f.job, level: o.level, index: index})
	if err != nil || f.lost.count > lost { // the correction might replace the last copy
		return cmp.Or(err, f.lost.err())
	}
	for _, file := range slices.Concat(original.Files, earlier.apply(o.level, original).Files) {
		f.dir.removeEmpty(errataFolder(o.level, index) + "/" + file.Name)
		if !slices.ContainsFunc(right.Files, func(kept task.OutputFile) bool { return kept.Name == file.Name }) {
			f.dir.removeEmpty(o.folder(index) + "/" + file.Name)
		}
	}
	return nil
}
