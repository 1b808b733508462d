package resolve

import (
	"context"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

const parallelDownloads = 6

var (
	// condaForgeMirror captures the path of a package on any copy of a public channel.
	condaForgeMirror = lazyregexp.New(`^https?://.*(/(?:conda-forge|bioconda)/(?:linux-64|noarch)/[^/?]+)$`)
	// pypiMirror captures the path of a file on a well-known public copy of PyPI.
	pypiMirror = lazyregexp.New(`^https?://(?:(?:pypi|mirrors)\.tuna\.tsinghua\.edu\.cn|mirrors\.(?:aliyun\.com|ustc\.edu\.cn|cloud\.tencent\.com))(?:/\w+)*?(/packages/[^?]+)$`)
)

// located returns a package with its address, and marks it as private unless it is known to be public.
func located(p lock.Package, address string) lock.Package {
	p.Location = address
	public := condaForgeMirror.ReplaceAllString(address, index.Anaconda+"$1")
	public = pypiMirror.ReplaceAllString(public, "https://files.pythonhosted.org$1")
	if lock.IsPublic(public) {
		p.URL = public
	} else {
		p.Private = index.Redact(address)
	}
	return p
}

// rememberPrivate records which cached archives are private, since a recorded lock can claim any URL for a checksum.
func (r *resolver) rememberPrivate(l *lock.Lock) (err error) {
	for _, p := range l.Private() {
		if file := r.privateFile(p); err == nil && !fsutil.Exists(file) {
			err = save(file, p.Private)
		}
	}
	return err
}

func (r *resolver) privateFile(p lock.Package) string { return r.cacheFile("private", p.SHA256) }

// fetch downloads a package, with the credentials of the spec's indexes.
func (r *resolver) fetch(ctx context.Context, p lock.Package) (lock.Package, error) {
	if index.IsRemote(p.Location) && r.box.Cached(p) == "" && (p.Size == 0 || p.Size > 5<<20) {
		r.box.Report("Downloading %s", p.File)
	}
	return r.box.Fetch(ctx, r.spec.Indexes, p)
}
