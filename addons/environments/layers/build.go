package layers

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
	"github.com/sheafgrid/sheaf/task"
)

// maxWorkers limits how many packages are downloaded or converted at once.
const maxWorkers = 8

// builder holds the state of one call of Build.
type builder struct {
	Options
	lock    *lock.Lock
	cache   cache
	members []*member
}

// member is a package on its way into the image.
type member struct {
	lock.Package
	recipe   recipe
	archive  installer // nil until it is downloaded
	size     int64     // the best estimate so far of its unpacked bytes
	secrets  []secret  // the texts that it must not contain
	files    *part
	bytecode *part // nil if there is nothing to compile
}

// isPublic reports whether the package's archive came straight from a public index.
func (m *member) isPublic() bool { return m.URL != "" && m.Private == "" && m.Source.File == "" }

func newBuilder(l *lock.Lock, o Options) *builder {
	b := &builder{Options: o, lock: l, cache: cache(o.Dir)}
	if b.Progress == nil {
		b.Progress = func(string, int, int) {}
	}
	for _, p := range slices.Concat(l.Conda, l.Wheels) {
		b.members = append(b.members, &member{Package: p, recipe: newRecipe(l, p), size: p.Size})
	}
	return b
}

// key identifies everything that the image depends on. A cached image is therefore searched again for new secrets.
func (b *builder) key() task.Digest {
	inputs := []any{b.topFiles(), systemLinks, systemVariables, compileScript, pins.Variables(b.lock)}
	for _, m := range b.members {
		inputs = append(inputs, m.recipe, m.secrets, m.isPublic())
	}
	return keyOf("image", inputs)
}

func (b *builder) build(ctx context.Context) (*imageRecord, error) {
	if err := os.MkdirAll(b.Dir, 0o700); err != nil {
		return nil, err
	}
	for _, m := range b.members {
		b.loadParts(m)
	}
	b.cache.prune(maxCache)
	python, stop := b.preparePython(ctx)
	defer stop()
	if err := b.convertAll(ctx); err != nil {
		return nil, err
	}
	top, err := b.buildTop(ctx)
	if err != nil {
		return nil, err
	}
	private := slices.DeleteFunc(slices.Clone(b.members), func(m *member) bool { return len(m.secrets) == 0 })
	if err := b.each(ctx, "Checking packages for secrets", runtime.GOMAXPROCS(0), private, b.checkSecrets); err != nil {
		return nil, err
	}
	if err := b.compileAll(ctx, python, append(slices.Clone(b.members), top)); err != nil {
		return nil, err
	}
	record, err := b.assemble(ctx, top)
	if err != nil {
		return nil, err
	}
	return record, b.cache.save(b.key(), record)
}

func (b *builder) loadParts(m *member) {
	m.files = b.cache.loadPart(keyOf("files", m.recipe))
	if m.files != nil {
		m.size = m.files.Unpacked
		m.bytecode = b.cache.loadPart(b.bytecodeKey(m))
	}
}

// convertAll builds the parts that the cache lacks. It checks the image's size before each expensive step.
func (b *builder) convertAll(ctx context.Context) error {
	missing := slices.DeleteFunc(slices.Clone(b.members), func(m *member) bool { return m.files != nil })
	if err := b.checkSize(); err != nil {
		return err
	}
	if err := b.each(ctx, "Downloading packages", maxWorkers, missing, b.download); err != nil {
		return err
	}
	if err := b.checkSize(); err != nil {
		return err
	}
	return b.each(ctx, "Building layers", runtime.GOMAXPROCS(0), missing, b.convert)
}

func (b *builder) download(ctx context.Context, m *member) error {
	file, err := b.Tools.Download(ctx, m.Package)
	if err != nil {
		return err
	}
	m.archive, err = openArchive(ctx, file, m.recipe)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", m.File, err)
	}
	m.size = m.archive.size()
	return nil
}

func (b *builder) convert(ctx context.Context, m *member) (err error) {
	m.files, err = b.cache.writePart(ctx, keyOf("files", m.recipe), func(w *partWriter) error { return m.archive.install(ctx, w) })
	if err != nil {
		return fmt.Errorf("cannot install %s: %w", m.File, err)
	}
	return nil
}

// each runs a step for several packages in parallel. The largest start first, so that the workers finish together.
func (b *builder) each(ctx context.Context, step string, workers int, members []*member, do func(context.Context, *member) error) error {
	if len(members) == 0 {
		return nil
	}
	var mu sync.Mutex
	done := 0
	b.Progress(step, done, len(members))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(min(workers, maxWorkers))
	for _, m := range largestFirst(members, estimatedSize) {
		g.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := do(ctx, m); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			done++
			b.Progress(step, done, len(members))
			return nil
		})
	}
	return g.Wait()
}

// assemble stacks the finished parts, and describes the result.
func (b *builder) assemble(ctx context.Context, top *member) (*imageRecord, error) {
	end, err := b.cache.writePart(ctx, keyOf("end", nil), (*partWriter).endArchive)
	if err != nil {
		return nil, err
	}
	r := &imageRecord{Manifest: image.Manifest{Version: imageVersion, Pinned: true, Arch: "amd64", Unpacked: spareEntries * block}}
	files, entries := listing{}, spareEntries
	for _, g := range append(groupMembers(b.members), groupOf([]*member{top})) {
		l := layer{Name: g.name, Public: g.public}
		for _, p := range append(g.parts, end) {
			l.Frames = append(l.Frames, p.Frame)
			r.Unpacked += p.Unpacked
			entries += len(p.Listing)
			if err := files.merge(p.Listing); err != nil {
				return nil, fmt.Errorf("cannot install %s: %w", g.name, err)
			}
		}
		blob, err := b.cache.hash(l.Frames...)
		if err != nil {
			return nil, err
		}
		r.Layers, r.Contents = append(r.Layers, blob), append(r.Contents, l)
	}
	switch {
	case r.Unpacked > task.MaxImage:
		return nil, b.tooLarge(r.Unpacked)
	case entries > image.MaxFiles:
		return nil, b.tooManyFiles(entries)
	}
	variables, notes, err := activate(ctx, append(slices.Clone(b.members), top), files)
	if err != nil {
		return nil, err
	}
	r.Environment = variables.with(pins.Variables(b.lock)).list()
	r.Notes = append(notes, postLinkNotes(b.members)...)
	r.Modules, r.ExtendsPath, r.Commands = files.modules(), files.extendsPath(), files.commands(variables["PATH"])
	_, err = image.Decode(r.Encode())
	return r, err
}
