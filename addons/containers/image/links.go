package image

import (
	"archive/tar"
	"cmp"
	"io"
	"path"

	"github.com/sheafgrid/sheaf/task"
)

// Version 2 accepts links that Linux accepts but version 1 refuses: symbolic links that climb above the root, and hard
// links to entries that were dropped. For an image without such links, both versions make the same files.

func (t *tree) putSymlink(parent *node, at string, h *tar.Header) error {
	to := h.Linkname
	aboveRoot := !path.IsAbs(to) && climbs(path.Join(path.Dir(at), to))
	if to == "" || len(to) > maxPath || aboveRoot && !t.version2 {
		return leadsOut(h)
	}
	if aboveRoot { // like an absolute link, it is only ever followed inside the root
		t.NewLink = cmp.Or(t.NewLink, "/"+at)
	}
	parent.Children[path.Base(at)] = &node{Kind: tar.TypeSymlink, Target: to, layer: t.layer}
	return blame(t.disk.Symlink(to, at))
}

func (t *tree) putHardLink(parent *node, at string, h *tar.Header) error {
	from, other := t.entry(h.Linkname)
	if dropped, known := t.dropped[asideName(h.Linkname)]; other == nil && known {
		t.NewLink = cmp.Or(t.NewLink, "/"+at)
		if dropped == nil {
			return nil // another name for a device or a pipe
		}
		from, other = path.Join(asideDir, asideName(h.Linkname)), dropped
	}
	if other == nil || other.Kind == tar.TypeDir {
		return leadsOut(h)
	}
	n := *other
	n.layer, parent.Children[path.Base(at)] = t.layer, &n
	return blame(t.disk.Link(from, at))
}

func leadsOut(h *tar.Header) error {
	return refuse("has a link that points outside its root, from %.80q to %.80q; delete the link, or replace it with the file", h.Name, h.Linkname)
}

// asideDir holds dropped files until the last layer is unpacked. Installers such as uv link files from a cache in /tmp,
// and tar stores the content under whichever name it meets first.
const asideDir = "tmp"

// asideName is flat, so that no directories are needed which Manifest.Unpacked does not count.
func asideName(name string) string {
	clean, _ := inside(name)
	return task.Sum([]byte(clean)).String()
}

// drop leaves an entry out of the image. Version 2 sets it aside, in case a hard link refers to it.
func (t *tree) drop(h *tar.Header, content io.Reader) (err error) {
	if !t.version2 {
		return nil
	}
	name := asideName(h.Name)
	at := path.Join(asideDir, name)
	if h.Typeflag == tar.TypeDir || h.Typeflag == tar.TypeLink {
		return nil
	}
	if t.dropped[name] != nil {
		err = blame(t.disk.RemoveAll(at))
	}
	t.dropped[name] = nil
	switch {
	case err != nil:
	case h.Typeflag == tar.TypeReg, h.Typeflag == tar.TypeGNUSparse:
		t.dropped[name], err = t.writeFile(at, h, content)
	case h.Typeflag == tar.TypeSymlink && h.Linkname != "" && len(h.Linkname) <= maxPath:
		t.dropped[name], err = &node{Kind: tar.TypeSymlink, Target: h.Linkname}, blame(t.disk.Symlink(h.Linkname, at))
	}
	return err
}
