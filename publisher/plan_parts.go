package publisher

import (
	"cmp"
	"context"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// With split: PATH, each task finds a part of a file or a directory under the path of the whole. The items of the whole
// are its records or its files.

// whole is the file or directory of such a split.
type whole struct {
	name    string      // as written
	files   []InputFile // nil unless it is a directory
	perTask uint64      // 0 lets Sheaf choose
	unit    string      // what messages call its items
	header  []byte      // as tasks get it, once the file has been read
	guessed bool        // its first line is taken for a header only because of its name
}

// whole reads split: PATH, or its long form. The result has a single task, until Plan has chosen the size of the parts.
func (r *yamlReader) whole(n *yaml.Node, f *JobFile) SplitFile {
	k := map[string]*yaml.Node{"file": n}
	if n.Kind == yaml.MappingNode {
		k = r.Keys("split", n, "file", "path", "header")
	}
	name := r.file("split", k["file"], "requests.jsonl")
	f.whole = &whole{name: name, unit: "line"}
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
		if join.IsTable(name) {
			lines.Header, f.whole.guessed = 1, k["header"] == nil
		}
		lines.Header = uint32(r.unsigned("split.header", k["header"], uint64(lines.Header), 0, 1000, "0"))
		r.Lines["split.lines.file"], f.inputKeys["split.lines.file"] = n.Line, "split"
		return SplitFile{Kind: task.SplitLines, Lines: lines}
	}
	if k["header"] != nil {
		r.Fail(k["header"], "split: %s is a directory, which has no header", clip(name))
	}
	files, notes, err := f.filesUnder(in, nil, 0, maxInputEntries)
	if err != nil {
		r.Fail(n, "split: the directory %s cannot be used: %v", clip(name), err)
	}
	r.doubtAll(n, notes)
	slices.SortFunc(files, func(a, b InputFile) int {
		return slices.Compare(strings.Split(a.Path, "/"), strings.Split(b.Path, "/"))
	})
	f.whole.files, f.whole.unit = files, "file"
	if !slices.IsSortedFunc(files, byPath) {
		r.Doubt(n, "split: these paths sort differently as text; to keep the rows in order, sort them one directory at a time, as Python does with Path objects")
	}
	return SplitFile{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}
}

// isSplit reports whether a file is the whole, or lies in it. If it were an input too, every task could read all of it.
func (f *JobFile) isSplit(in InputFile) bool {
	return f.whole != nil && filepath.IsLocal(fsutil.Relative(f.local(f.whole.name), f.local(in.File)))
}

// planParts divides the whole among tasks. Everything else must have been planned, so that they can be tried.
func (pl *planner) planParts(ctx context.Context, p *Plan, requests *list) error {
	p.Spec.Part = 1 // until it has been chosen
	switch {
	case pl.whole.files != nil:
		return pl.planFiles(ctx, p)
	case requests == nil:
		return pl.planRecords(ctx, p)
	}
	if err := pl.checkRequests(ctx, p, requests); err != nil {
		return err
	}
	r := records{path: pl.Split.Lines.Path}
	s, err := r.sample(r.divide(pl.body(ctx, requests)))
	if err != nil {
		return pl.Unreadable("split", pl.whole.name, err)
	}
	if err := s.choosePart(ctx, pl, p, math.MaxInt32); err != nil {
		return err
	}
	if pl.needs != nil {
		pl.limitTasks(&p.Spec, min(p.Spec.Part, s.count), requests.size())
	}
	if pl.Fits != nil {
		if err := pl.Fits(&p.Spec); err != nil {
			return pl.Fail("models", "%w", err)
		}
	}
	requests.perTask = uint32(p.Spec.Part)
	p.Requests = s.count
	return pl.planLines(ctx, p, requests, pl.counting(requests.size()))
}

// counting returns a counter that reports the progress of one pass over so many bytes.
func (pl *planner) counting(all int64) counter {
	read := int64(0)
	return func(n int) {
		read += int64(n)
		pl.progress(min(read, all), all)
	}
}

// sample has what trials need to know about the items of a whole.
type sample[T any] struct {
	first  []T // the first items
	spaced []T // evenly spaced items
	count  uint64
	input  func(trial *Plan, items []T) (task.Input, error) // adds a part with these items

	// movable returns some items of a file in a form that may stand anywhere in it, and whether that has changed them.
	movable func(items []T) ([]T, bool)

	// Any fit consecutive items have room in a task, because they lie in two neighbouring runs that each fill at most half.
	fit      uint64
	run      uint64
	runBytes int64
}

// add counts an item. A task has room for so many bytes.
func (s *sample[T]) add(size, room int64) {
	s.runBytes += size
	if s.runBytes > room/2 {
		s.fit = min(s.fit, max(1, s.run))
		s.run, s.runBytes = 0, size
	}
	s.run++
	s.count++
}

// choosePart sets the number of items in each task.
func (s *sample[T]) choosePart(ctx context.Context, pl *planner, p *Plan, most uint64) error {
	size, err := pl.partSize(ctx, p, s.count, min(s.fit, most), func(trial *Plan, n uint64) (task.Input, error) {
		return s.input(trial, spread(s.spaced, n))
	})
	p.Spec.Part = min(size, most)
	return err
}

// maxPart is the most bytes that Sheaf puts into a part of a directory, unless a single file is larger.
const maxPart = 256 << 20

// planFiles gives each task an archive of its files.
func (pl *planner) planFiles(ctx context.Context, p *Plan) error {
	files := pl.whole.files
	if p.Spec.Setup.OrZero().Archive != "" {
		return pl.Fail("split", "a job that splits a directory can have only %d other input files; pack some into a zip file", task.MaxInputs)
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
	p.Spec.Setup = &setup
	room := maxTaskInputs - p.Spec.InputBytes()
	s := sample[InputFile]{first: files, spaced: files, fit: maxPart * uint64(len(files)) / uint64(total+1)}
	s.input = func(trial *Plan, files []InputFile) (task.Input, error) {
		a, err := pl.archive(ctx, files, 0, func(int) {})
		return trial.input(archivePath, a), err
	}
	for _, in := range files {
		info, err := os.Stat(pl.local(in.File))
		if err != nil {
			return pl.Unreadable("split", in.File, err)
		}
		if info.Size() > room {
			return pl.Fail("split", "%s takes %s for a task; divide it into smaller files", clip(in.File), quantity.Excess(info.Size(), room))
		}
		s.add(info.Size(), room)
	}
	if err := s.plan(ctx, pl, p, task.MaxArchiveFiles); err != nil {
		return err
	}
	var parts []partBlob
	count := pl.counting(total)
	for part := range slices.Chunk(files, int(p.Spec.Part)) {
		a, err := pl.archive(ctx, part, 0, count)
		if err != nil {
			return err
		}
		names := strings.Join(slices.Compact([]string{part[0].Path, part[len(part)-1].Path}), " to ")
		if a.Size > room {
			return pl.Fail("split", "%s: the task's files take %s; lower chunksize, or use smaller files", names, quantity.Excess(a.Size, room))
		}
		parts = append(parts, partBlob{a.Blob, clip(names)})
	}
	return p.addParts(pl.whole.name, task.Column{Name: "files", Input: archivePath}, parts)
}

// partBlob is a task's part of the whole, with the name that tables show.
type partBlob struct {
	Blob
	name string
}

// addParts gives each task one blob, in the only column of a table.
func (p *Plan) addParts(whole string, column task.Column, parts []partBlob) error {
	rows := params.NewTable([]string{column.Name})
	rows.Columns[0].Input = column.Input
	var blobs []Blob
	for _, part := range parts {
		rows.Add([]string{task.Cell{Blob: part.Digest, Size: part.Size, Name: part.name}.String()})
		blobs = append(blobs, part.Blob)
	}
	err := rows.SealFiles()
	p.Spec.Split = task.Split{Kind: task.SplitTable, Table: &rows.Table}
	p.addPages(whole, &rows)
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

// body returns the lines behind the header, as tasks get them. Reading them reports its progress.
func (pl *planner) body(ctx context.Context, l *list) io.Reader {
	plain := *l
	plain.header = nil
	text := pace.Interruptible(ctx, io.NewSectionReader(l.file, l.begin, l.size()))
	return plain.reader(io.TeeReader(text, pl.counting(l.size())), listMark{})
}
