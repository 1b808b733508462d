package image

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

// Saved is an image on its publisher's disk, read from end to end and found fit. Its manifest has the lowest
// version that can unpack it; see Under.
type Saved struct {
	Manifest
	Count int // of its files

	*contents
	from archive
	tree *tree
}

// Read reads a saved image, or a tar archive of a root folder. tell hears how many bytes of its layers were read, and
// how many they have. Errors wrap ErrImage where the file is to blame.
func Read(ctx context.Context, file string, tell func(read, all int64)) (*Saved, error) {
	from, c, err := open(ctx, file)
	if err != nil {
		return nil, err
	}
	if len(c.layers) > task.MaxLayers {
		return nil, refuse("has %d layers, but the limit is %d; flatten it, for example by running docker export on a container", len(c.layers), task.MaxLayers)
	}
	s := &Saved{contents: c, from: from}
	var all int64
	for _, name := range c.layers {
		size, ok := from.size(name)
		if !ok {
			return nil, errCutShort
		}
		all += size
	}
	memo := newMemo(file, c, all)
	if found, known := memo.load(); known {
		s.tree = &tree{findings: found}
	} else {
		s.tree, _ = newTree(nowhere{}, task.MaxImage, true) // its first folders fit
		read := int64(0)
		for i := range c.layers {
			if err := s.readLayer(ctx, i, func(b []byte) { read += int64(len(b)); tell(read, all) }); err != nil {
				return nil, err
			}
		}
		memo.save(&s.tree.findings)
	}
	if err := s.finish(&c.config); err != nil {
		return nil, err
	}
	return s, nil
}

func open(ctx context.Context, file string) (from archive, c *contents, err error) {
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return nil, nil, err
	case info.IsDir():
		from = layout(file + "/")
		if c, err = describe(ctx, from); errors.Is(err, fs.ErrNotExist) {
			err = refuse("is a directory without an index.json; if it is a root file system, archive it with: tar -C %s -cf image.tar .", file)
		}
		return from, c, err
	case !info.Mode().IsRegular():
		return nil, nil, errNoImage
	case isSIF(file):
		return nil, nil, errSIF
	case info.Size() > maxPlain:
		return nil, nil, tooLarge(info.Size())
	}
	saved, err := listTar(ctx, file)
	if err == nil && saved.foreign {
		c, err = describe(ctx, saved)
		if err == nil || errors.Is(err, errSeveral) {
			return saved, c, err
		}
		err = errRootFolder // whose manifest.json, if it has one, means something else
	}
	switch {
	case errors.Is(err, errRootFolder): // the file itself is the only layer
		dir, name := filepath.Split(file)
		return layout(dir), &contents{layers: []string{name}}, nil
	case err != nil:
		return nil, nil, err
	case len(saved.sizes) == 0:
		return nil, nil, errNoImage
	}
	c, err = describe(ctx, saved)
	return saved, c, missing(err) // the list of images comes last
}

// readLayer adds layer i to the tree, and compares it with the digest of its plain bytes, if the image lists that digest.
func (s *Saved) readLayer(ctx context.Context, i int, count writerFunc) error {
	want := ""
	if digests := s.config.RootFS.DiffIDs; i < len(digests) {
		want = digests[i]
	}
	f, err := s.from.open(ctx, s.layers[i])
	if err != nil {
		return err
	}
	defer f.Close()
	stored, content := hashing.New(), sha256.New()
	plain, compressed, err := decompress(io.TeeReader(source{ctx, f}, io.MultiWriter(stored, count)))
	if err != nil {
		return damaged(err)
	}
	defer plain.Close()
	shipped, to, flush := stored, io.Writer(content), func() error { return nil }
	if !compressed { // volunteers fetch a third as much
		shipped = hashing.New()
		packer := newPacker(shipped)
		to, flush = io.MultiWriter(content, packer), packer.Close
	}
	ended, err := s.tree.addLayer(io.TeeReader(plain, to))
	if err = cmp.Or(err, flush()); err != nil {
		return err
	}
	switch {
	case want == "" && !ended:
		return errCutShort
	case strings.HasPrefix(want, "sha256:") && want != fmt.Sprintf("sha256:%x", content.Sum(nil)):
		return refuse("is damaged: layer %d does not match its digest; save the image again, in a format other than zstd:chunked", i+1)
	}
	s.tree.Layers = append(s.tree.Layers, Layer{Blob: shipped.Digest(), Size: shipped.Size})
	s.tree.Plain = append(s.tree.Plain, !compressed)
	return nil
}

// finish completes the manifest, once all files are known.
func (s *Saved) finish(c *config) error {
	s.Arch, s.Environment, s.Unpacked = c.arch(), c.Config.Env, s.tree.Used
	s.Layers, s.Count = s.tree.Layers, s.tree.Files-len(mountPoints)
	programs := map[uint16]int{}
	s.tree.Root.programs(programs)
	if len(programs) == 0 {
		return refuse("contains no Linux executables; it must be a complete root file system, with /usr and /lib at the top level")
	}
	if s.Arch == "" {
		machines := slices.Sorted(maps.Keys(programs))
		s.Arch = archOf(slices.MaxFunc(machines, func(a, b uint16) int { return programs[a] - programs[b] }))
	}
	// An empty working directory is meant to be written to, and nothing of an image can be.
	if folder := path.Join("/", c.Config.WorkingDir); folder != "/" {
		if n := s.tree.find(folder); n != nil && len(n.Children) > 0 {
			s.Folder = folder
		}
	}
	if s.tree.NewLink != "" {
		*s = *s.version2()
	}
	_, err := Decode(s.Encode())
	return err
}

// Open returns the bytes of a layer, as volunteers get them.
func (s *Saved) Open(ctx context.Context, l Layer) (io.ReadCloser, error) {
	i := slices.Index(s.Layers, l)
	f, err := s.from.open(ctx, s.layers[i])
	if err != nil || !s.tree.Plain[i] {
		return f, err
	}
	packed, w := io.Pipe()
	go func() {
		defer f.Close()
		packer := newPacker(w)
		_, err := io.Copy(struct{ io.Writer }{packer}, f) // by Write, as Read fed it
		w.CloseWithError(cmp.Or(err, packer.Close()))
	}()
	return packed, nil
}

// Command is what the image runs by itself with some arguments, as Docker puts it together. quote is applied to the
// image's own words.
func (s *Saved) Command(args []string, quote func(string) string) (command []string) {
	own := s.config.Config.Entrypoint.orNone()
	if len(args) == 0 {
		own = slices.Concat(own, s.config.Config.Cmd).orNone()
	}
	for _, word := range own {
		command = append(command, quote(word))
	}
	return append(command, args...)
}

// Remarks are what its publisher should know of the image.
func (s *Saved) Remarks() (list []string) {
	if s.Arch != "amd64" {
		list = append(list, "The image is for "+s.Arch+", which few volunteers have. To reach more volunteers, build it with --platform linux/amd64.")
	}
	if s.tree.Hidden != "" {
		list = append(list, fmt.Sprintf("Tasks will not see %.80q, because each task has its own /in and /out. Move it elsewhere.", s.tree.Hidden))
	}
	return list
}

// CheckCommand says why the image cannot run a command, if it cannot. inputs are the paths of a task's files in /in.
func (s *Saved) CheckCommand(name string, inputs []string) error {
	if name == "" {
		return refuse("cannot run a command whose first word is empty; start the command with the name of a program")
	}
	for _, candidate := range Candidates(name, s.Variables()) {
		if !path.IsAbs(candidate) {
			candidate = path.Join(s.Begins(), candidate)
		}
		candidate = path.Clean(candidate)
		if slices.ContainsFunc(inputs, func(in string) bool { return candidate == "/in/"+in || candidate == WorkFolder+"/"+in }) {
			return nil
		}
		if rest, ok := strings.CutPrefix(candidate, WorkFolder+"/"); ok && s.IsVersion2() && s.Folder != "" {
			candidate = path.Join(s.Folder, rest)
		}
		switch n := s.tree.find(candidate); {
		case n == nil || n.Kind != tar.TypeReg:
		case !n.Executable:
			return refuse("contains %s, but it is not executable; run chmod +x on it, or start the command with its interpreter", candidate)
		case n.Machine != 0 && archOf(n.Machine) != s.Arch:
			return refuse("is for %s, but its program %s is for %s; rebuild the image with --platform linux/amd64", s.Arch, candidate, archOf(n.Machine))
		default:
			return nil
		}
	}
	if slices.Contains(inputs, name) {
		return refuse("has no command %q; to run the input with that name, write /in/%s", name, name)
	}
	if near := yamlfile.Nearest(name, s.commands(name)); near != "" {
		return refuse("has no command %.80q; did you mean %s?", name, near)
	}
	return refuse("has no command %.80q; install it in the image, or give its full path", name)
}

// commands are those that lie where one of some name would.
func (s *Saved) commands(name string) (list []string) {
	for _, candidate := range Candidates(name, s.Variables()) {
		if folder := s.tree.find(path.Dir(candidate)); folder != nil {
			for other := range folder.Children {
				list = append(list, name[:strings.LastIndexByte(name, '/')+1]+other)
			}
		}
	}
	slices.Sort(list)
	return list
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}
