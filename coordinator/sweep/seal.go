package sweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// sealing goes through the chunks that may be sealed.
type sealing struct {
	*Sweeper
	// Where the next look begins: behind the last one, so that a chunk that cannot be sealed is met once a round, and
	// does not hold up all others.
	stage task.StageID
	chunk uint64
	room  state.SheafRoom

	onlyForgotten bool // skips the chunks of other jobs
}

// round takes what it can out of the coordinators' memory: a chunk, and a bundle of the public log. Neither waits for
// the other to succeed.
func (s *sealing) round(ctx context.Context) (bool, error) {
	sealed, err := s.seal(ctx)
	bundled, other := s.bundle(ctx)
	return sealed || bundled, errors.Join(err, other)
}

// bundle puts the oldest entries of the public log on a majority of disks, once they fill a bundle, before they leave
// the state.
func (s *Sweeper) bundle(ctx context.Context) (bool, error) {
	var c state.Bundle
	var body []byte
	found := false
	s.node.View(func(st *state.State) { c.Number, body, found = st.Log.FullBundle() })
	if !found {
		return false, nil
	}
	c.Digest = task.Sum(body)
	if err := s.public.Put(ctx, c.Digest, int64(len(body)), bytes.NewReader(body)); err != nil {
		return true, fmt.Errorf("bundle %d of the public log: %w", c.Number, err)
	}
	return true, s.commit(ctx, &c)
}

// seal takes one chunk out of the coordinators' memory: its sheaf and its pack are on a majority of disks before the
// log says so.
func (s *sealing) seal(ctx context.Context) (bool, error) {
	var c state.Seal
	var kept *sheaves.Sheaf
	var found, forgotten bool
	var spec *task.JobSpec
	s.node.View(func(st *state.State) {
		if c.Stage, c.Chunk, found = st.NextSealable(s.stage, s.chunk); !found {
			c.Stage, c.Chunk, found = st.NextSealable(0, 0)
		}
		for found && s.onlyForgotten && !st.Forgotten(st.JobOf(c.Stage)) {
			c.Stage, c.Chunk, found = st.NextSealable(c.Stage+1, 0)
		}
		if found {
			forgotten = st.Forgotten(st.JobOf(c.Stage))
			_, spec = st.Job(st.JobOf(c.Stage))
			kept, c.Late = st.Collect(c.Stage, c.Chunk, &s.room)
		}
	})
	if !found {
		return false, nil
	}
	s.stage, s.chunk = c.Stage, c.Chunk+1
	if kept != nil && forgotten { // nothing is stored, so that a full disk cannot keep the job's outputs in use
		c.Sheaf = task.Sum(kept.Append(nil))
	} else if kept != nil { // else its job was cancelled, and nothing is kept
		if err := s.keep(ctx, &c, kept, s.publicationFor(spec).public); err != nil {
			return true, fmt.Errorf("sheaf of chunk %d of level %d of job %s: %w", c.Chunk, kept.Level, kept.Job, err)
		}
	}
	return true, s.commit(ctx, &c)
}

// keep stores the sheaf and the pack of a chunk.
func (s *sealing) keep(ctx context.Context, c *state.Seal, kept *sheaves.Sheaf, sheafTo Blobs) error {
	sheaf := storage.SmallOf(kept.Append(nil))
	c.Sheaf = sheaf.Digest
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		err := sheafTo.Put(ctx, c.Sheaf, int64(len(sheaf.Bytes)), sheaf.Reader())
		if planted.Is(planted.SealBeforeMajority) {
			return nil
		}
		return err
	})
	g.Go(func() (err error) {
		n := len(kept.Tasks) // most have a list and one output
		p := pack{
			outputs: s.outputs, stage: c.Stage, bodies: make(map[task.Digest][]byte, 2*n),
			parts: make([]sheaves.PackPart, 0, n), order: make([]packed, 0, 2*n),
			source: func(ctx context.Context, i uint64, d task.Digest, limit int64) ([]byte, error) {
				return s.archive.ReadOutput(ctx, c.Stage, i, d, limit)
			},
		}
		c.Pack, err = p.make(ctx, c.Chunk, kept)
		c.Bytes = uint64(int64(len(sheaf.Bytes)) + p.bytes)
		return err
	})
	return g.Wait()
}

// maxBuffered bounds what a pack takes in memory, in bytes. A larger one is read twice: for its digest, and on its way
// to the disks.
const maxBuffered = 32 << 20

// pack is one in the making.
type pack struct {
	outputs Blobs
	source  PackSource
	stage   task.StageID
	bodies  map[task.Digest][]byte // the chunk's blobs on this node; nil for those that do not fit into memory
	parts   []sheaves.PackPart
	order   []packed        // what comes after the header
	list    task.OutputList // the last one
	bytes   int64           // of the pack, and of the outputs that are too large for it
}

// PackSource reads a list of outputs, an output or a trail of task i.
type PackSource func(ctx context.Context, i uint64, digest task.Digest, limit int64) ([]byte, error)

// WritePack writes the pack of a sheaf again, exactly as it was sealed.
func WritePack(ctx context.Context, w io.Writer, kept *sheaves.Sheaf, source PackSource) error {
	p := pack{source: source}
	for i := range kept.Tasks {
		if err := p.add(ctx, kept.First+uint64(i), &kept.Tasks[i]); err != nil {
			return err
		}
	}
	return p.write(ctx, sheaves.PackHeader(p.parts), w)
}

// packed is a blob of the pack.
type packed struct {
	task   uint64
	digest task.Digest
	size   int64
	body   []byte // nil: it is to be read
}

// make puts the lists of outputs of a chunk's accepted results, what is small of the outputs, and the trails of all
// attempts, into one blob on a majority. Where there is nothing to keep its digest is zero.
func (p *pack) make(ctx context.Context, chunk uint64, kept *sheaves.Sheaf) (task.Digest, error) {
	var room []byte // so that bodies are not thousands of allocations
	const piece = 256 << 10
	left := maxBuffered
	err := p.outputs.EachOf(ctx, state.OutputGroups(p.stage, chunk), func(d task.Digest, body []byte) error {
		const beside = 64 // what a body takes beside its bytes
		var copied []byte
		if left -= len(body) + beside; left >= 0 {
			if len(body) > cap(room)-len(room) {
				room = make([]byte, 0, max(piece, len(body)))
			}
			room = append(room, body...)
			copied = room[len(room)-len(body):]
		}
		p.bodies[d] = copied
		return ctx.Err()
	})
	if err == nil {
		err = p.fetchMissing(ctx, kept)
	}
	if err != nil {
		return task.Digest{}, err
	}
	for i := range kept.Tasks {
		if err := p.add(ctx, kept.First+uint64(i), &kept.Tasks[i]); err != nil {
			return task.Digest{}, fmt.Errorf("outputs of task %d: %w", kept.First+uint64(i), err)
		}
	}
	if len(p.order) == 0 {
		return task.Digest{}, nil
	}
	return p.store(ctx)
}

// fetchers is how many tasks' outputs are fetched at a time. It leaves half of a node's fetches to its readers.
const fetchers = 8

// fetchMissing reads the outputs of the tasks that this node did not receive, which copies them from its peers. A new
// leader can lack a whole chunk, and fetching that one blob after another would take minutes.
func (p *pack) fetchMissing(ctx context.Context, kept *sheaves.Sheaf) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(fetchers)
	for i := range kept.Tasks {
		t, index := &kept.Tasks[i], kept.First+uint64(i)
		if _, here := p.bodies[t.Result.Output]; here || t.Missing || t.Fail != 0 || t.Reused() || ctx.Err() != nil {
			continue
		}
		g.Go(func() error {
			one := pack{source: p.source}
			err := one.add(ctx, index, t)
			if err == nil {
				err = one.write(ctx, nil, io.Discard)
			}
			if err != nil {
				return fmt.Errorf("outputs of task %d: %w", index, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// add puts a task's part behind those before: the list of an accepted task's outputs, the small ones, and the trails.
func (p *pack) add(ctx context.Context, i uint64, t *sheaves.Task) error {
	var part sheaves.PackPart
	if !t.Missing && t.Fail == 0 {
		list := packed{task: i, digest: t.Result.Output, body: p.bodies[t.Result.Output]}
		b, err := p.read(ctx, &list, maxListBytes)
		if err != nil {
			return err
		}
		if p.list, err = task.ReadOutputList(b, p.list); err != nil {
			return err
		}
		list.size, part.List = int64(len(b)), uint32(len(b))
		p.order = append(p.order, list)
		for _, f := range p.list {
			if f.Size <= sheaves.MaxPacked {
				p.order = append(p.order, packed{i, f.Digest, f.Size, p.bodies[f.Digest]})
				part.Outputs += uint32(f.Size)
			} else {
				p.bytes += f.Size
			}
		}
	}
	for _, d := range t.Trails() {
		trail := packed{task: i, digest: d, body: p.bodies[d]}
		b, err := p.read(ctx, &trail, int64(task.MaxTrail))
		if err != nil {
			return err
		}
		trail.size = int64(len(b))
		p.order = append(p.order, packed{size: sheaves.TrailPrefixSize, body: sheaves.TrailPrefix(len(b))}, trail)
		part.Outputs += uint32(sheaves.TrailPrefixSize + len(b))
	}
	p.parts = append(p.parts, part)
	return nil
}

// read returns a blob from memory, this node's disk or a peer's; that of a reused result perhaps from another pack.
func (p *pack) read(ctx context.Context, b *packed, limit int64) ([]byte, error) {
	if b.body != nil {
		return b.body, nil
	}
	return p.source(ctx, b.task, b.digest, limit)
}

// write writes the pack.
func (p *pack) write(ctx context.Context, header []byte, w io.Writer) error {
	if _, err := w.Write(header); err != nil {
		return err
	}
	for i := range p.order {
		b := &p.order[i]
		body, err := p.read(ctx, b, b.size)
		if err != nil {
			return err
		}
		if int64(len(body)) != b.size {
			return fmt.Errorf("output %s is %d bytes, but is listed as %d: %w", b.digest.Short(), len(body), b.size, storage.ErrCorrupt)
		}
		if _, err := w.Write(body); err != nil {
			return err
		}
	}
	return nil
}

// store puts the pack on a majority and returns its digest.
func (p *pack) store(ctx context.Context) (task.Digest, error) {
	header := sheaves.PackHeader(p.parts)
	size := int64(len(header))
	for i := range p.order {
		size += p.order[i].size
	}
	p.bytes += size
	if size <= maxBuffered {
		b := bytes.NewBuffer(make([]byte, 0, size))
		if err := p.write(ctx, header, b); err != nil {
			return task.Digest{}, err
		}
		whole := storage.SmallOf(b.Bytes())
		return whole.Digest, p.outputs.Put(ctx, whole.Digest, size, whole.Reader())
	}
	sum := hashing.New()
	if err := p.write(ctx, header, sum); err != nil {
		return task.Digest{}, err
	}
	digest := sum.Digest()
	r, w := io.Pipe()
	defer r.Close() // which ends the writer, too
	go func() { w.CloseWithError(p.write(ctx, header, w)) }()
	return digest, p.outputs.Put(ctx, digest, size, r)
}
