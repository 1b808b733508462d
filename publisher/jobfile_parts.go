package publisher

import (
	"cmp"
	"math"
	"math/big"
	"path"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

// What a job file that does not say otherwise means.
const (
	defaultReplicate   = 2
	defaultMaxAttempts = 16
	defaultFanIn       = 16
)

// DefaultMemory is what a task may take, in bytes, where its job file does not say.
const DefaultMemory = 256 << 20

func (f *JobFile) defaultLimits() task.Limits {
	const minute = task.Millis(60_000)
	l := task.Limits{Work: DefaultWork(f.Program), Memory: DefaultMemory, Output: 16 << 20, Wall: 60 * minute, Deadline: 120 * minute}
	if f.Image != "" {
		l.Work, l.Memory = nativeWork(l.Wall), imageMemory
	}
	return l
}

// check is how results are checked: by a number of hosts for every task, by a bound on wrong results, or by a program
// that looks at each. The limits of that one are the job's where it has none.
func (r *yamlReader) check(n *yaml.Node, f *JobFile) {
	k := r.keys("check", n, "{replicate: 2} or {bound: 1e-3}", "replicate", "bound", "proof", "limits", "max_attempts", "trusted_sites")
	f.Check = task.Check{
		Replicate:   defaultReplicate,
		MaxAttempts: uint8(r.unsigned("check.max_attempts", k["max_attempts"], defaultMaxAttempts, 1, task.MaxAttempts, "16")),
	}
	var ways []*yaml.Node
	for _, way := range []string{"replicate", "bound", "proof"} {
		if k[way] != nil {
			ways = append(ways, k[way])
		}
	}
	r.Flag("check.trusted_sites", k["trusted_sites"], &f.Check.TrustedSites)
	f.Checked = len(ways) > 0 || f.Check.TrustedSites
	switch {
	case len(ways) > 1:
		r.Fail(ways[1], "check: replicate, bound and proof are mutually exclusive. Use `replicate` to have every task "+
			"computed by several accounts, `bound` to have most tasks computed only once, or `proof` if a program can verify each result")
	case k["bound"] != nil:
		f.Check.Replicate, f.Check.Bound = 1, r.bound(k["bound"])
	case k["proof"] != nil:
		f.Check.Replicate = 1
	default:
		f.Check.Replicate = uint8(r.unsigned("check.replicate", k["replicate"], defaultReplicate, 1, task.MaxReplicate, "2"))
	}
	if program := k["proof"]; program != nil {
		f.Proof = &ProofFile{Program: r.file("check.proof", program, "verify.wasm"), Limits: r.limits("check.limits", k["limits"], quick(r.inherited(f, program)))}
		f.Proof.App = r.secondApp(f.Proof.Program, f, "-proof")
	} else if k["limits"] != nil {
		r.Fail(k["limits"], "check.limits: these limits apply to the proof program, but check.proof is not set")
	}
}

// inherited are the job's limits for another of its programs. Where the job names none on work, a script has its own.
func (r *yamlReader) inherited(f *JobFile, program *yaml.Node) task.Limits {
	l := f.Limits
	l.Memory = min(l.Memory, task.MaxMemory)
	if program != nil && r.Lines["limits.work"] == 0 {
		l.Work = DefaultWork(program.Value)
	}
	return l
}

// quick are the limits of a program that checks results: others wait while the volunteer who checks is away.
func quick(l task.Limits) task.Limits {
	const wall, deadline = task.Millis(5 * 60_000), task.Millis(10 * 60_000)
	l.Wall, l.Deadline = min(l.Wall, wall), min(l.Deadline, deadline)
	return l
}

// secondApp names another program of the job. Two under one name would look like two versions of one.
func (r *yamlReader) secondApp(program string, f *JobFile, suffix string) string {
	app := appName(program)
	if app != "" && (app != f.App || path.Clean(program) == path.Clean(f.Program)) {
		return app
	}
	return strings.TrimRight(f.App[:min(len(f.App), task.MaxHandleBytes-len(suffix))], "-") + suffix
}

func (r *yamlReader) bound(n *yaml.Node) uint32 {
	const want = "the fraction of results that may be wrong, such as 1e-3 or 0.1 %"
	v, ok := r.Amount("check.bound", n, func(s string) (uint64, error) {
		v, err := quantity.Share(s, task.BoundScale)
		if err != nil || !v.IsUint64() {
			return 0, err
		}
		return v.Uint64(), nil
	}, want)
	if ok && (v < task.MinBound || v > task.MaxBound) {
		r.Fail(n, "check.bound: %s is out of range; expected %s, from 0.000001 (%s) to 0.1 (%s)",
			clip(n.Value), want, task.BoundText(task.MinBound), task.BoundText(task.MaxBound))
		return 0
	}
	return uint32(v)
}

// limits are read over a base that holds for what is not said.
func (r *yamlReader) limits(at string, n *yaml.Node, base task.Limits) task.Limits {
	return r.limitValues(at, n, r.limitKeys(at, n), base)
}

func (r *yamlReader) limitKeys(at string, n *yaml.Node, more ...string) map[string]*yaml.Node {
	return r.keys(at, n, "{work: 20G, memory: 64MiB, wall: 10m}", append([]string{"work", "memory", "output", "tensors", "wall", "deadline"}, more...)...)
}

func (r *yamlReader) limitValues(at string, n *yaml.Node, k map[string]*yaml.Node, base task.Limits) task.Limits {
	l := task.Limits{
		Work:     r.amount(at+".work", k["work"], quantity.Work, base.Work, "an instruction count, such as 20G"),
		Memory:   r.amount(at+".memory", k["memory"], ParseMemory, base.Memory, "a size, such as 64MiB"),
		Output:   r.amount(at+".output", k["output"], quantity.Bytes, base.Output, "a size, such as 1MiB"),
		Tensors:  r.amount(at+".tensors", k["tensors"], quantity.Bytes, 0, "a size, such as 10GiB"),
		Wall:     r.duration(at+".wall", k["wall"], base.Wall),
		Deadline: r.duration(at+".deadline", k["deadline"], base.Deadline),
	}
	if n != nil && l.Deadline < l.Wall && l.Wall <= task.MaxDeadline { // validate reports a longer wall
		r.Fail(n, "%s: the deadline (%s) is shorter than the wall-clock timeout (wall: %s), so slow machines would "+
			"waste their work; make `deadline` longer than `wall`", at, quantity.ExactMillisText(l.Deadline), quantity.ExactMillisText(l.Wall))
	}
	return l
}

func (r *yamlReader) reduce(n *yaml.Node, f *JobFile) *ReduceFile {
	k := r.keys("reduce", n, "{program: sum.wasm, fan_in: 16}", "program", "command", "args", "inputs", "fan_in", "limits")
	if n.Kind != yaml.MappingNode {
		return nil
	}
	if k["program"] == nil && k["command"] == nil {
		r.Fail(n, "reduce: no program is specified; expected something like {program: sum.wasm, fan_in: 16}")
	} else if k["program"] != nil && k["command"] != nil {
		r.Fail(n, "reduce: program and command cannot both be set; remove one of them")
	}
	d := &ReduceFile{
		Program: r.file("reduce.program", k["program"], "sum.wasm"),
		Command: r.command("reduce.command", k["command"], f),
		Args:    r.Texts("reduce.args", k["args"], `["{level}", "{index}"]`),
		Inputs:  r.inputFiles("reduce.inputs", k["inputs"], f, task.MaxInputs),
		FanIn:   uint32(r.unsigned("reduce.fan_in", k["fan_in"], defaultFanIn, 2, task.MaxFanIn, "16")),
		Limits:  r.limits("reduce.limits", k["limits"], r.inherited(f, k["program"])),
	}
	d.App = r.secondApp(d.Program, f, "-reduce")
	return d
}

func (r *yamlReader) regions(n *yaml.Node) *task.Regions {
	if n == nil {
		return nil
	}
	k := r.keys("regions", n, "{require: [DE, FR], prefer: [SE]}", "require", "prefer")
	read := func(key string) (list []task.Region) {
		for _, text := range r.Texts("regions."+key, k[key], "[DE, FR]") {
			region := task.Region(strings.ToUpper(quantity.Plain(text)))
			if region.Check() != nil {
				region = task.Region(text) // it is refused as it was typed
			}
			list = append(list, region)
		}
		return list
	}
	return &task.Regions{Require: read("require"), Prefer: read("prefer")}
}

// CompareFile says whether results with other bytes are equal: a program of the job's, or package numeric's.
type CompareFile struct {
	Ignore  []string // see task.Compare
	Numeric bool
	Program string // empty if Numeric
	App     string
	Args    []string
	Limits  task.Limits
}

const exampleCompare = "{numeric: {rel: 1e-9}}, {program: compare.wasm}, or bytes"

// compare is how results are compared; nil: by their bytes.
func (r *yamlReader) compare(n *yaml.Node, f *JobFile) *CompareFile {
	if n == nil {
		return nil
	}
	if n.Kind == yaml.ScalarNode {
		if !yamlfile.Is(n, "bytes") {
			r.Wrong("compare", n, exampleCompare)
		}
		return nil
	}
	k := r.keys("compare", n, "{numeric: {rel: 1e-9}}", "numeric", "program", "args", "limits", "ignore")
	if n.Kind != yaml.MappingNode {
		return nil
	}
	if k["numeric"] != nil && k["program"] != nil || cmp.Or(k["numeric"], k["program"], k["ignore"]) == nil {
		r.Fail(n, "compare: expected either numeric or program, as in %s", exampleCompare)
		return nil
	}
	c := &CompareFile{Limits: r.limits("compare.limits", k["limits"], quick(r.inherited(f, k["program"])))}
	for _, pattern := range r.Texts("compare.ignore", k["ignore"], "[log.txt]") {
		c.Ignore = append(c.Ignore, inWorkDir(pattern))
	}
	if k["program"] != nil {
		c.Program, c.Args = r.file("compare.program", k["program"], "compare.wasm"), r.Texts("compare.args", k["args"], `["--strict"]`)
		c.App = r.secondApp(c.Program, f, "-compare")
		return c
	}
	if k["args"] != nil {
		r.Fail(k["args"], "compare.args: arguments apply only to compare.program, not to compare.numeric")
	}
	if k["limits"] == nil {
		c.Limits.Memory = numeric.Memory
	}
	c.Numeric, c.Args, c.App = true, r.tolerance(k["numeric"]).Args(), r.secondApp("numeric", f, "-compare")
	return c
}

func (r *yamlReader) tolerance(n *yaml.Node) (t numeric.Tolerance) {
	const example = "{abs: 1e-12, rel: 1e-9, ulps: 4}"
	k := r.keys("compare.numeric", n, example, "abs", "rel", "ulps")
	if n != nil && n.Kind == yaml.MappingNode && len(k) == 0 {
		r.Fail(n, "compare.numeric: no tolerance is specified; expected one or more of %s", example)
	}
	r.Number("compare.numeric.abs", k["abs"], &t.Abs, 0, math.MaxFloat64)
	r.Number("compare.numeric.rel", k["rel"], &t.Rel, 0, math.MaxFloat64)
	t.ULPs = r.unsigned("compare.numeric.ulps", k["ulps"], 0, 0, 1<<52, "4")
	return t
}

// keys are the values of a mapping of which all keys are known.
func (r *yamlReader) keys(path string, n *yaml.Node, example string, known ...string) map[string]*yaml.Node {
	if n != nil && n.Kind != yaml.MappingNode {
		r.Wrong(path, n, "a mapping, such as "+example)
		return nil
	}
	return r.Keys(path, n, known...)
}

func (r *yamlReader) signed(path string, n *yaml.Node, missing int64, example string) int64 {
	if n == nil {
		return missing
	}
	if v := r.Integer(path, n, big.NewInt(-1<<63), big.NewInt(1<<63-1), "a whole number, such as "+example); v != nil {
		return v.Int64()
	}
	return 0
}

func (r *yamlReader) unsigned(path string, n *yaml.Node, missing, low, high uint64, example string) uint64 {
	if n == nil {
		return missing
	}
	if v := r.Integer(path, n, new(big.Int).SetUint64(low), new(big.Int).SetUint64(high), "a whole number, such as "+example); v != nil {
		return v.Uint64()
	}
	return 0
}

// amount is a number with a unit, read by parse.
func (r *yamlReader) amount(path string, n *yaml.Node, parse func(string) (uint64, error), missing uint64, want string) uint64 {
	if n == nil {
		return missing
	}
	if !strings.ContainsFunc(n.Value, unicode.IsNumber) { // parse would take the whole text for a unit
		r.Wrong(path, n, want)
	} else if v, ok := r.Amount(path, n, parse, want); ok {
		return v
	}
	return missing
}

func (r *yamlReader) duration(path string, n *yaml.Node, missing task.Millis) task.Millis {
	parse := func(s string) (uint64, error) {
		ms, err := ParseDuration(s)
		return uint64(ms), err
	}
	return task.Millis(r.amount(path, n, parse, uint64(missing), "a duration, such as 10m, 1h30m or 2d"))
}

// lineFile is a file that is split by its lines, as `split.lines` names it.
func (r *yamlReader) lineFile(n *yaml.Node) LinesFile {
	const example = "{file: data.txt, per_task: 100}"
	k := r.keys("split.lines", n, example, "file", "per_task", "path", "header")
	if n.Kind != yaml.MappingNode {
		return LinesFile{}
	}
	for _, must := range []string{"file", "per_task"} {
		if k[must] == nil {
			r.Fail(n, "split.lines: %s is missing; expected something like %s", must, example)
		}
	}
	l := LinesFile{
		File:    r.file("split.lines.file", k["file"], "data.txt"),
		Path:    r.Text("split.lines.path", k["path"], "data.txt"),
		PerTask: uint32(r.unsigned("split.lines.per_task", k["per_task"], 1, 1, 1<<32-1, "100")),
		Header:  uint32(r.unsigned("split.lines.header", k["header"], 0, 0, 1000, "1")),
	}
	if k["path"] == nil {
		l.Path = r.inPath("split.lines", n, l.File)
	}
	return l
}
