package publisher

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// With split: PATH, each task finds a part of a file or a directory under the path of the whole. The items of the whole
// are its lines or its files.

// whole is the file or directory of such a split.
type whole struct {
	name    string      // as written
	files   []InputFile // nil unless it is a directory
	perTask uint64      // 0 lets Sheaf choose
}

// whole reads split: PATH, or its long form. The result has a single task, until Plan has chosen the size of the parts.
func (r *yamlReader) whole(n *yaml.Node, f *JobFile) SplitFile {
	k := map[string]*yaml.Node{"file": n}
	if n.Kind == yaml.MappingNode {
		k = r.Keys("split", n, "file", "path", "header")
	}
	name := r.file("split", k["file"], "requests.jsonl")
	f.whole = &whole{name: name}
	in := InputFile{Path: r.Text("split.path", k["path"], "requests.jsonl"), File: name}
	below := name
	if !filepath.IsLocal(name) {
		below = fsutil.Relative(f.Dir, f.local(name))
	}
	if in.Path == "" && filepath.IsLocal(below) {
		in.Path = r.inPath("split", n, below)
	}
	in.Path = cmp.Or(in.Path, filepath.Base(f.local(name)))
	if !fsutil.IsDir(f.local(name)) {
		lines := LinesFile{Path: in.Path, File: name, PerTask: math.MaxInt32}
		if isTable(name) {
			lines.Header = 1
		}
		lines.Header = uint32(r.unsigned("split.header", k["header"], uint64(lines.Header), 0, 1000, "0"))
		r.Lines["split.lines.file"], f.inputKeys["split.lines.file"] = n.Line, "split"
		return SplitFile{Kind: task.SplitLines, Lines: lines}
	}
	files, notes, err := f.filesUnder(in, nil, 0, maxInputEntries)
	if err != nil {
		r.Fail(n, "split: the directory %s cannot be used: %v", clip(name), err)
	}
	r.doubtAll(n, notes)
	slices.SortFunc(files, func(a, b InputFile) int {
		return slices.Compare(strings.Split(a.Path, "/"), strings.Split(b.Path, "/"))
	})
	f.whole.files = files
	if !slices.IsSortedFunc(files, byPath) {
		r.Doubt(n, "split: these paths sort differently as text; to keep the rows in order, sort them one directory at a time, as Python does with Path objects")
	}
	return SplitFile{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}
}

func isTable(name string) bool {
	return slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(filepath.Ext(name)))
}

// isSplit reports whether a file is the whole, or lies in it. If it were an input too, every task could read all of it.
func (f *JobFile) isSplit(in InputFile) bool {
	return f.whole != nil && filepath.IsLocal(fsutil.Relative(f.local(f.whole.name), f.local(in.File)))
}

// planParts divides the whole among tasks. Everything else must have been planned, so that they can be tried.
func (pl *planner) planParts(ctx context.Context, p *Plan, lines *list, count counter) error {
	p.Spec.Part = 1 // until it has been chosen
	if lines == nil {
		return pl.planFiles(ctx, p, count)
	}
	sample, err := lines.sample(ctx)
	if err != nil {
		return pl.fileError("split", pl.whole.name, err)
	}
	if pl.models.Engine != "" {
		if err := pl.checkRequests(ctx, p, lines); err != nil {
			return err
		}
	}
	size, err := pl.partSize(ctx, p, sample.count, MaxLineRange/2/(1+uint64(lines.size())/max(1, sample.count)), func(trial *Plan, n uint64) (task.Input, error) {
		return trial.memoryInput(pl.Split.Lines.Path, slices.Concat(lines.header, bytes.Join(spread(sample.lines, n), nil))), nil
	})
	if err != nil {
		return err
	}
	p.Spec.Part = min(size, math.MaxInt32)
	lines.perTask, lines.isTable = uint32(p.Spec.Part), isTable(lines.name)
	return pl.planLines(ctx, p, lines, count)
}

// maxPart is the most bytes that Sheaf puts into a part of a directory, unless a single file is larger.
const maxPart = 256 << 20

// planFiles gives each task an archive of its files, in the only column of a table.
func (pl *planner) planFiles(ctx context.Context, p *Plan, count counter) error {
	files := pl.whole.files
	if p.Spec.Setup.OrZero().Archive != "" {
		return pl.fail("split", "a job that splits a directory can have only %d other input files; pack some into a zip file", task.MaxInputs)
	}
	if err := pl.checkPackedPaths(nil, p.Spec.Inputs); err != nil {
		return err
	}
	total, err := pl.inputSize("split", files, "", true)
	if err != nil {
		return err
	}
	setup := p.Spec.Setup.OrZero()
	setup.Archive = archivePath
	p.Spec.Setup, p.optionalSetup = &setup, false
	items := uint64(len(files))
	size, err := pl.partSize(ctx, p, items, min(task.MaxArchiveFiles, maxPart*items/uint64(total+1)), func(trial *Plan, n uint64) (task.Input, error) {
		a, err := pl.archive(ctx, spread(files, n), 0, func(int) {})
		return trial.input(archivePath, a), err
	})
	if err != nil {
		return err
	}
	rows := params.NewTable([]string{"files"})
	rows.Columns[0].Input = archivePath
	var blobs []Blob
	p.Spec.Part = min(size, task.MaxArchiveFiles)
	for part := range slices.Chunk(files, int(p.Spec.Part)) {
		a, err := pl.archive(ctx, part, 0, count)
		if err != nil {
			return err
		}
		names := strings.Join(slices.Compact([]string{part[0].Path, part[len(part)-1].Path}), " to ")
		if room := maxTaskInputs - p.Spec.InputBytes(); a.Size > room {
			return pl.fail("split", "%s: the task's files take %s; lower chunksize, or use smaller files", names, quantity.Excess(a.Size, room))
		}
		rows.Add([]string{task.Cell{Blob: a.Digest, Size: a.Size, Name: clip(names)}.String()})
		blobs = append(blobs, a.Blob)
	}
	err = rows.SealFiles()
	p.Spec.Split = task.Split{Kind: task.SplitTable, Table: &rows.Table}
	p.addPages(pl.whole.name, &rows)
	p.add(blobs...)
	return err
}

// spread returns n evenly spaced items, or all of them if there are fewer.
func spread[T any](items []T, n uint64) (some []T) {
	n = min(n, uint64(len(items)))
	for i := range n {
		some = append(some, items[(2*i+1)*uint64(len(items))/(2*n)])
	}
	return some
}

// lineSample has evenly spaced lines of a list.
type lineSample struct {
	lines [][]byte
	count uint64 // of all lines, without the header
}

// body returns the lines behind the header, as tasks get them.
func (l *list) body(ctx context.Context) io.Reader {
	plain := *l
	plain.header = nil
	return plain.reader(pace.Interruptible(ctx, io.NewSectionReader(l.file, l.begin, l.size())), listMark{})
}

// sample reads the whole list once. Whenever it has too many lines, it drops every other one.
func (l *list) sample(ctx context.Context) (s lineSample, err error) {
	text := bufio.NewScanner(l.body(ctx))
	text.Buffer(nil, MaxLineRange)
	for stride, size := uint64(1), 0; text.Scan(); s.count++ {
		if s.count%stride != 0 {
			continue
		}
		s.lines, size = append(s.lines, append(bytes.Clone(text.Bytes()), '\n')), size+len(text.Bytes())
		if len(s.lines) > 2*maxTried || size > MaxLineRange/2 {
			s.lines, stride, size = spread(s.lines, uint64(len(s.lines)+1)/2), 2*stride, size/2
		}
	}
	if errors.Is(text.Err(), bufio.ErrTooLong) {
		return s, errors.New("a line is longer than " + quantity.BytesText(MaxLineRange))
	}
	return s, text.Err()
}
