package publisher

import (
	"cmp"
	"context"
	"math"
	"slices"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// ChunkAuto is the JobFile.ChunkSize that lets Sheaf choose, by measuring a few calls.
const ChunkAuto = math.MaxUint64

// Trial is the outcome of a task that was run to measure it.
type Trial struct {
	Work    uint64
	Outputs task.OutputList
	Lost    bool // the task ended before its last call did; without calls, it failed

	// These are set only for a task without calls.
	Exit       task.Exit // 0 in a lost trial means that this machine could not run the task to its end
	Memory     uint64    // the most that it had, in bytes
	Diagnostic string    // the start of its standard error, or the end if it failed
	Contents   [][]byte  // of Outputs, if the plan wants them
}

// TryTask runs the only task of a plan on this machine.
type TryTask func(context.Context, *Plan) (Trial, error)

func (r *yamlReader) chunkSize(n *yaml.Node, f *JobFile) uint64 {
	auto := n != nil && yamlfile.Is(n, "auto")
	if auto && f.whole == nil {
		return ChunkAuto
	} else if auto {
		return 0
	}
	size := r.unsigned("chunksize", n, 0, 1, math.MaxInt64, "100")
	if f.whole != nil {
		f.whole.perTask = size
		return 0
	}
	if size > 1 && !f.canPack() {
		r.Fail(n, "chunksize: only a grid or a table can be packed, in a job that has no rounds and waits for no other job")
	}
	return size
}

func (f *JobFile) canPack() bool {
	return f.Step == nil && (f.Split.Kind == task.SplitGrid || f.Split.Kind == task.SplitTable)
}

// packer turns a plan with one task per row into a packed plan.
type packer struct {
	plan  *Plan
	rows  uint64
	blobs table.Blobs
}

// pack returns the plan with the packing that the job file asks for.
func (pl *planner) pack(ctx context.Context, plan *Plan) (*Plan, error) {
	p := packer{plan: plan, rows: plan.Spec.Count(0)}
	if pl.Split.Table != nil {
		p.blobs = pl.Split.Table.read.Blob
	}
	if pl.ChunkSize <= 1 || !pl.canPack() || p.rows < 2 || p.rows > table.MaxRows {
		return plan, nil
	}
	size, err := pl.ChunkSize, error(nil)
	if size == ChunkAuto {
		size, err = p.choose(ctx, pl.try)
	}
	if err != nil || size <= 1 {
		return plan, err
	}
	packed, err := p.build(p.rows, size, func(k uint64) uint64 { return k })
	if err == nil {
		err = packed.Spec.Validate()
	}
	switch {
	case err == nil:
		if !pl.Checked {
			packed.Spec.Check = pl.Check
			packed.Spec.Check = cheapest(packed)
		}
		return packed, nil
	case pl.ChunkSize == ChunkAuto:
		return plan, nil
	}
	return nil, pl.invalid(err)
}

// build returns a plan for n rows, chosen by pick, with at most size rows in each task.
func (p *packer) build(n, size uint64, pick func(k uint64) uint64) (*Plan, error) {
	spec := &p.plan.Spec
	size = min(size, task.MaxPerTask, task.MaxPageBytes/max(1, uint64(spec.RowWidth())))
	page := uint64(task.RowsPerPage)
	if spec.Reuse { // a result is reused only if its task's page is unchanged
		page = divideUp(n, task.MaxPages)
	}
	rows := params.NewTable(spec.Parameters())
	rows.PerTask, rows.PerPage = uint32(size), uint32(max(page/size, divideUp(n, size*task.MaxPages))*size)
	for k := range n {
		page, err := p.blobs.Page(spec, pick(k))
		values, err2 := spec.Values(pick(k), page)
		if err := cmp.Or(err, err2); err != nil {
			return nil, err
		}
		rows.Add(values)
	}
	rows.Seal()
	packed := *p.plan
	packed.Spec.Split = task.Split{Kind: task.SplitTable, Table: &rows.Table}
	packed.Blobs = slices.DeleteFunc(slices.Clone(p.plan.Blobs), p.isPage)
	packed.addPages("of calls", &rows)
	if rows.Size() > task.MaxTableBytes {
		return nil, CodeUsage.Errorf("chunksize: listed as a table, the grid takes %s; submit it in parts", quantity.Excess(rows.Size(), task.MaxTableBytes))
	}
	return &packed, nil
}

// isPage reports whether the unpacked plan needs a blob only for its table.
func (p *packer) isPage(b Blob) bool {
	if p.blobs == nil {
		return false
	}
	_, err := p.blobs(b.Digest)
	return err == nil && !slices.ContainsFunc(p.plan.Spec.AllInputs(), func(in task.Input) bool { return in.Blob == b.Digest })
}

// How the size of a task is chosen.
const (
	minPacked     = 8           // rows; with fewer, measuring costs more than it saves
	manyCalls     = 500         // rows that are worth a second sample
	sampleCalls   = 3           // the first, middle and last row
	trialPerRow   = 100_000_000 // work allowed for measuring: less than a task of its own would add to each row
	minTrial      = 2_000_000_000
	maxTrial      = 8_000_000_000
	importPerByte = 1000        // work allowed for importing packages
	sandboxStart  = 200_000_000 // starting a sandbox takes about as long as this much work
	startsInTask  = 16          // a task's calls cost at most this many times its start
	limitMargin   = 8           // a task is expected to use at most this fraction of its limits
)

// In an environment, work is CPU time in nanoseconds, and imports or a JIT compiler can take seconds.
const (
	nativeTrialPerRow = 500_000_000
	minNativeTrial    = 6_000_000_000
	maxNativeTrial    = 20_000_000_000
	forkWork          = 1_000_000 // the least that a call costs
	startOverCall     = 200       // a call this many times shorter than a task's start is lost in the noise
)

// choose measures a task that makes a sample of the calls, and another that makes them twice. The difference is the cost
// of the calls; the rest is the cost of starting a task. WebAssembly's work is counted in instructions, so every machine
// chooses the same size, and a repeated job has the same root. For an environment, try must remember its measurements.
func (p *packer) choose(ctx context.Context, try TryTask) (uint64, error) {
	if try == nil || p.rows < minPacked || p.plan.Spec.Reuse && p.rows/2 < task.RowsPerPage { // see chunkSize
		return 1, nil
	}
	trials, err := p.measure(ctx, try, [sampleCalls]uint64{0, p.rows / 2, p.rows - 1})
	if err == nil && trials[0].Lost && p.rows >= manyCalls { // one bad call must not give all others a task each
		trials, err = p.measure(ctx, try, [sampleCalls]uint64{1, p.rows/2 + 1, p.rows - 2})
	}
	return chunkSize(&p.plan.Spec, trials[0], trials[1]), err
}

func (p *packer) measure(ctx context.Context, try TryTask, rows [sampleCalls]uint64) ([2]Trial, error) {
	trials := [2]Trial{{Lost: true}, {Lost: true}}
	g, ctx := errgroup.WithContext(ctx)
	for i := range trials {
		g.Go(func() error {
			n := uint64(i+1) * sampleCalls
			sample, err := p.build(n, n, func(k uint64) uint64 { return rows[k%sampleCalls] })
			if err == nil && sample.Spec.Validate() == nil {
				limits := &sample.Spec.Limits
				limits.Work = min(limits.Work, p.trialWork())
				trials[i], err = try(ctx, sample)
			}
			return err
		})
	}
	err := g.Wait()
	return trials, err
}

// trialWork returns how long measuring may take, which is time lost if the calls turn out to be long.
func (p *packer) trialWork() uint64 {
	if p.plan.Spec.Meter == task.MeterPinnedAMD64 {
		return min(max(minNativeTrial, p.rows*nativeTrialPerRow), maxNativeTrial)
	}
	work := min(max(minTrial, p.rows*trialPerRow), maxTrial)
	for _, in := range p.plan.Spec.Inputs {
		if in.Path == software.ArchiveName {
			work += min(importPerByte*uint64(in.Size), 2*maxTrial)
		}
	}
	return work
}

// chunkSize balances the cost of starting tasks against having enough of them for many machines.
func chunkSize(spec *task.JobSpec, once, twice Trial) uint64 {
	if spec.Meter == task.MeterPinnedAMD64 {
		twice.Work = max(twice.Work, once.Work+sampleCalls*max(forkWork, once.Work/startOverCall))
	}
	wroteFiles := slices.ContainsFunc(once.Outputs, func(f task.OutputFile) bool { return f.Name != task.OutputStdout && f.Name != task.OutputStderr })
	if once.Lost || twice.Lost || wroteFiles || twice.Work <= once.Work {
		return 1
	}
	rows, call := spec.Count(0), divideUp(twice.Work-once.Work, sampleCalls)
	start := sandboxStart + once.Work - min(once.Work, sampleCalls*call)
	most := min(
		startsInTask*start/call,
		(spec.Limits.Work-min(start, spec.Limits.Work))/limitMargin/call,
		spec.Limits.Output/limitMargin/(1+uint64(once.Outputs.Size())/sampleCalls),
	)
	if spec.Reuse { // tasks are reused whole, so the size must stay the same while a sweep grows
		if min(most, rows/2) < task.RowsPerPage {
			return 1
		}
		return task.RowsPerPage
	}
	size := max(1, min(most, squareRoot(rows*start/call)))
	size = divideUp(rows, 2*divideUp(rows, 2*size)) // an even number of equal tasks
	part := squareRoot(size)
	return divideUp(size, part) * part // see smallerTasks
}

// smallerTasks returns the size of the tasks that repeat a lost task. It must divide the old size.
func smallerTasks(size uint64) uint64 {
	part := squareRoot(size)
	for size%part != 0 {
		part--
	}
	if part < minPacked {
		return 1
	}
	return part
}

func divideUp(a, b uint64) uint64 { return (a + b - 1) / b }

func squareRoot(n uint64) uint64 { return uint64(math.Sqrt(float64(n))) }
