package requirements

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

const (
	noteForeign  = "Left out packages that only work on Windows or macOS: %s."
	noteGPU      = "Left out GPU libraries, because tasks run on the CPU: %s."
	noteSystem   = "Left out packages that belong to conda or the operating system: %s."
	noteBundled  = "Left out packages that come with Anaconda: %s. If you need one, list it without a version."
	noteStandard = "Left out modules that are part of Python: %s."
	noteRenamed  = "Using %s."
	noteMissing  = "These packages point to files on another machine, so they come from the index instead, possibly in another version: %s."
)

// installerDir matches the directories from which conda, Poetry and Apple install public packages.
var installerDir = lazyregexp.New(`_\d{10,}\b|/(conda-bld|croot|feedstock_root|tmp/build|pypoetry/artifacts|AppleInternal|BuildRoots|ci(_\w+)?)/`)

// builtElsewhere reports whether a path is one in which an installer built a public package.
func builtElsewhere(path string) bool {
	return installerDir.MatchString(filepath.ToSlash(path)) || filepath.Base(path) == "work"
}

// withoutVariant removes a suffix such as +cu121 from a version, or from the clauses of a specifier.
func withoutVariant(specifier string) string {
	clauses := strings.Split(specifier, ",")
	for i, clause := range clauses {
		if public, local, _ := strings.Cut(clause, "+"); Known().Variants.Has(local) {
			clauses[i] = public
		}
	}
	return strings.Join(clauses, ",")
}

// omits reports whether a package has no place in an image, and notes why.
func (r *reader) omits(name string, pinned bool) bool {
	switch normal := Normalize(name); {
	case Known().Foreign.Has(normal):
		r.note(noteForeign, name)
	case Known().GPU.Has(normal):
		r.note(noteGPU, name)
	case Known().System.Has(normal):
		r.note(noteSystem, name)
	case pinned && Known().Bundled.Has(normal):
		r.note(noteBundled, name)
	default:
		return false
	}
	return true
}

// add appends a requirement to a list, after adapting it to Linux without a GPU.
func (r *reader) add(ctx context.Context, q Requirement, list *[]Requirement) error {
	// A path may exist only on the systems that its marker selects.
	conditional := q.Source != "" && q.Marker != "" && !builtElsewhere(q.Source)
	if index.IsRemote(q.Source) || fsutil.Exists(q.Source) || conditional {
		*list = append(*list, q)
		return r.localDependencies(ctx, q.Source, q.Extras)
	}
	if r.omits(q.Name, q.Specifier != "" || q.Source != "") {
		return nil
	}
	if q.Source != "" {
		err := r.replaceMissingSource(&q)
		if err != nil {
			return err
		}
	}
	switch {
	case q.Name == "python":
		return r.requirePython(q.Specifier)
	case Known().Standard.Has(q.Name):
		r.note(noteStandard, q.Name)
		return nil
	}
	if q.Index.URL != "" && !slices.Contains(r.Indexes.All(), q.Index) { // for its credentials
		r.Indexes.Indexes = append(r.Indexes.Indexes, index.Index{Name: q.Index.Name, URL: q.Index.URL, Explicit: true})
	}
	before := q.String()
	if q.Name == "sklearn" && strings.Contains(q.Specifier, "=0.0") || q.Name == "pil" {
		q.Specifier = "" // these versions mean nothing for the real package
	}
	q.Name = cmp.Or(Known().PipNames[q.Name], q.Name)
	q.Specifier = withoutVariant(q.Specifier)
	if Known().GPUExtras.Has(strings.Trim(q.Extras, "[]")) && !strings.Contains(q.Extras, ",") {
		q.Extras = ""
	}
	if q.String() != before {
		r.note(noteRenamed, q.String()+" instead of "+before)
	}
	*list = append(*list, q)
	return nil
}

// replaceMissingSource handles the paths that "pip freeze" prints for packages that conda installed. Other paths are
// errors: a public package with the name of a private project could be anything.
func (r *reader) replaceMissingSource(q *Requirement) error {
	if q.Name == "" || !builtElsewhere(q.Source) {
		return fmt.Errorf("%s does not exist; correct the path (relative paths start at this file's directory), or write only the name if the package is public", q.Source)
	}
	if parts := strings.Split(filepath.Base(q.Source), "-"); len(parts) > 2 && strings.HasSuffix(q.Source, ".whl") {
		q.Specifier = "==" + parts[1]
	}
	q.Source, q.Hashes = "", nil // the checksum is that of the other machine's own build
	r.note(noteMissing, q.Name)
	return nil
}

// separateTorchIndex removes PyTorch's indexes, which mostly serve GPU builds and would hide newer packages on PyPI.
func (r *reader) separateTorchIndex() {
	isTorch := func(address string) bool { return strings.HasPrefix(address, "https://download.pytorch.org/") }
	for _, list := range [][]Requirement{r.Pip, r.Overrides} {
		for i, q := range list {
			if isTorch(cmp.Or(q.Index.URL, index.Find(r.Indexes.Indexes, q.Index.Name).URL)) {
				list[i].Index = index.Index{}
			}
		}
	}
	p := &r.Indexes
	before := len(p.Indexes) + len(p.FindLinks)
	p.Indexes = slices.DeleteFunc(p.Indexes, func(i index.Index) bool { return isTorch(i.URL) })
	p.FindLinks = slices.DeleteFunc(p.FindLinks, isTorch)
	r.TorchIndex = r.TorchIndex || len(p.Indexes)+len(p.FindLinks) < before
}
