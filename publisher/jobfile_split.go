package publisher

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

const exampleSplit = "range: {from: 0, to: 1000000, step: 10000}"

func (r *yamlReader) split(n *yaml.Node, f *JobFile) SplitFile {
	if f.Split.Table != nil { // see LoadForRows
		if n != nil {
			r.Fail(n, "split: a stream's tasks come from its function; remove this key")
		}
		return f.Split
	}
	if n == nil && f.Step != nil {
		return SplitFile{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}
	}
	if n == nil {
		r.Fail(nil, "the file does not say how to split the job into tasks; add one of\n  split:\n    %s\n    %s\n    %s\n    %s",
			exampleSplit, "grid: {rate: [0.02, 0.05], seed: 1..100}", "table: params.csv", "lines: {file: data.txt, per_task: 100}")
		return SplitFile{}
	}
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" && !strings.Contains(n.Value, ": ") || n.Kind == yaml.MappingNode && hasKey(n, "file") {
		return r.whole(n, f)
	}
	k := r.keys("split", n, exampleSplit, "range", "grid", "table", "lines")
	if n.Kind != yaml.MappingNode {
		return SplitFile{}
	}
	if len(k) != 1 {
		r.Fail(n, "split: expected exactly one of range, grid, table or lines, such as %s", exampleSplit)
		return SplitFile{}
	}
	switch {
	case k["range"] != nil:
		return SplitFile{Kind: task.SplitRange, Range: r.integers(k["range"])}
	case k["table"] != nil:
		return SplitFile{Kind: task.SplitTable, Table: r.table(k["table"], f)}
	case k["grid"] != nil:
		return SplitFile{Kind: task.SplitGrid, Grid: r.grid(k["grid"], f)}
	}
	return SplitFile{Kind: task.SplitLines, Lines: r.lineFile(k["lines"])}
}

func (r *yamlReader) integers(n *yaml.Node) task.Range {
	const example = "{from: 0, to: 1000000, step: 10000}"
	k := r.keys("split.range", n, example, "from", "to", "step")
	for _, must := range []string{"to", "step"} {
		if n.Kind == yaml.MappingNode && k[must] == nil {
			r.Fail(n, "split.range: %s is missing; expected something like %s (the upper end is exclusive)", must, example)
		}
	}
	return task.Range{
		From: r.signed("split.range.from", k["from"], 0, "0"),
		To:   r.signed("split.range.to", k["to"], 1, "1000000"),
		Step: r.signed("split.range.step", k["step"], 1, "10000"),
	}
}

func (r *yamlReader) grid(n *yaml.Node, file *JobFile) []task.Axis {
	var axes []task.Axis
	file.quoted = map[parameter]bool{}
	fields := r.Fields("split.grid", n, "a mapping, such as {rate: [0.02, 0.05], seed: [1, 2, 3]}")
	for _, f := range fields {
		var axis task.Axis
		if len(fields) <= task.MaxAxes { // otherwise validate refuses the grid, whose ranges could fill the memory
			axis = r.axis("split.grid."+f.Name, f.Value)
		}
		for _, v := range f.Value.Content {
			if v.Style != 0 {
				file.quoted[parameter{f.Name, v.Value}] = true
			}
		}
		axis.Name = f.Name
		axes = append(axes, axis)
	}
	return axes
}

// axis reads the values of a parameter: a list or a range.
func (r *yamlReader) axis(path string, n *yaml.Node) task.Axis {
	var span params.Span
	switch {
	case n.Kind == yaml.SequenceNode:
		return task.Axis{Values: r.values(path, n)}
	case n.Kind == yaml.MappingNode:
		span = r.span(path, n)
	default:
		var ok bool
		if span, ok = params.ParseSpan(n.Value); !ok {
			r.Wrong(path, n, "a list, such as [0.02, 0.05], or a range, such as 1..100")
			return task.Axis{}
		}
	}
	axis, err := span.Axis()
	if err != nil {
		r.Fail(n, "%s: %v", path, err)
	}
	if doubt := span.Doubt(); doubt != "" {
		r.Doubt(n, "%s: %s", path, doubt)
	}
	return axis
}

// values reads a list, and warns of the first item that may have been meant differently. Quotes make a value
// text, so a list that has any keeps equal numbers.
func (r *yamlReader) values(path string, n *yaml.Node) []string {
	values := r.Texts(path, n, "[0.02, 0.05]")
	if !slices.ContainsFunc(n.Content, func(v *yaml.Node) bool { return v.Style != 0 }) {
		span := strings.Replace(strings.Join(values, ","), ":", "..", 1)
		if _, ok := params.ParseSpan(span); ok {
			r.Doubt(n, "%s: [%s] is a single value; for a range, write %s without brackets", path, clip(values[0]), clip(span))
			return values
		}
		var note string
		if values, note = params.Distinct(values); note != "" {
			r.Doubt(n, "%s: %s", path, note)
		}
	}
	for _, v := range n.Content {
		if params.HasDecimalComma(v.Value) { // it stays, because 16,32 may be two numbers for one task
			r.Doubt(v, "%s: %s is passed to the program with its comma; write %s if it is a decimal number", path, clip(v.Value), clip(strings.Replace(v.Value, ",", ".", 1)))
			break
		}
		if doubt := params.ItemDoubt(v.Value); v.Style == 0 && doubt != "" {
			r.Doubt(v, "%s: %s", path, doubt)
			break
		}
	}
	return values
}

// span reads {from, to, step} or {from, to, count}. For a logarithmic scale that stands under the key log, or beside
// log: yes; {log: [from, to, count]} is short for it.
func (r *yamlReader) span(path string, n *yaml.Node) (s params.Span) {
	const example = "{from: 0, to: 1, step: 0.05}"
	k := r.keys(path, n, example, "from", "to", "step", "count", "log")
	switch log := k["log"]; {
	case log == nil:
	case len(k) == 1 && log.Kind == yaml.MappingNode:
		s.Log, k = true, r.keys(path+".log", log, example, "from", "to", "step", "count")
	case len(k) == 1 && len(log.Content) == 3:
		s.Log, k = true, map[string]*yaml.Node{"from": log.Content[0], "to": log.Content[1], "count": log.Content[2]}
	default:
		var known bool
		if s.Log, known = quantity.Yes(log.Value); !known {
			r.Wrong(path+".log", log, "{log: {from: 0.001, to: 10, count: 5}}")
		}
	}
	number := func(key string) string { return r.Text(path+"."+key, k[key], "1") }
	s.From, s.To, s.Step, s.Count = number("from"), number("to"), number("step"), number("count")
	return s
}

// TableFile is a file with a row of parameters for each task.
type TableFile struct {
	File string

	read params.Table // with the job file, since arguments name its columns
}

func (r *yamlReader) table(n *yaml.Node, f *JobFile) *TableFile {
	if n.Kind == yaml.MappingNode {
		if n = r.Part("split.table", n, "file"); n == nil {
			return nil
		}
	}
	name := r.file("split.table", n, "params.csv")
	if name == "" {
		return nil
	}
	read, err := readTable(f.local(name))
	if wrong := (*JobFileError)(nil); err != nil && errors.As(f.Unreadable("split.table", name, err), &wrong) {
		r.Fail(n, "%s", wrong.Mistakes[0].Text)
		return nil
	}
	for _, note := range read.Notes { // not through Doubt, whose limit would drop the notes of a wide table
		r.Doubts = append(r.Doubts, yamlfile.Mistake{Line: n.Line, Text: clip(name) + ": " + note})
	}
	return &TableFile{File: name, read: read}
}

func readTable(path string) (params.Table, error) {
	b, err := fsutil.ReadRegular(path, task.MaxTableBytes)
	if errors.Is(err, fsutil.ErrTooLarge) {
		err = fmt.Errorf("%w; for larger files, use split.lines", err)
	}
	if err != nil {
		return params.Table{}, err
	}
	return params.ReadTable(filepath.Base(path), b)
}

// split is the specification's, without what only a file of lines can tell.
func (s *SplitFile) split() task.Split {
	split := task.Split{Kind: s.Kind, Range: s.Range, Grid: s.Grid, Lines: task.Lines{Path: s.Lines.Path, PerTask: s.Lines.PerTask}}
	if s.Table != nil {
		split.Table = &s.Table.read.Table
	}
	return split
}

// addPages adds the pages of a sealed table, and their list.
func (p *Plan) addPages(name string, t *params.Table) {
	var pages []Blob
	for _, b := range t.Blobs {
		pages = append(pages, memoryBlob("table "+name, "", b))
	}
	p.add(pages...)
}
