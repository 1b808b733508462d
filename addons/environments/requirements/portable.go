package requirements

import (
	"cmp"
	"context"
	_ "embed"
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

// standardModules lists the standard library, except for modules that share a name with a different, useful package.
//
//go:embed standard.txt
var standardModules string

func anyOf(patterns string) *lazyregexp.Regexp {
	return lazyregexp.New(`^(?:` + strings.Join(strings.Fields(patterns), "|") + `)$`)
}

var (
	foreignPackage = anyOf(`(py|pypi)win32 pywinpty winpty windows-curses wincertstore win-inet-pton win-unicode-console wmi comtypes
		pyreadline3? winshell twisted-iocpsupport tensorflow-(intel|metal|deps) jax-metal appnope appscript applaunchservices pyobjc.*
		python-app vc vc14.* vcomp14 vs20\d\d-.* ucrt m2-.* m2w64-.* msys2-.* libwinpthread icc-rt (console|powershell)-shortcut
		libcxx(abi)? libintl(-devel)? .*-(osx|win)-(arm)?64 cctools ld64 tapi`)
	gpuPackage = anyOf(`nvidia-.*-cu\d+ nvidia-(cu|nccl|nvjit|nvtx|nvshmem|nvvm).* (pytorch-|torch)?triton cuda(-.*)? cudatoolkit(-dev)? cudnn nccl
		pytorch-(cuda|mutex) cpuonly (lib)?magma.* lib(cublas|cudnn|cudss|cufft|cufile|curand|cusolver|cusparse|npp|nvjpeg|nvjitlink|nvfatbin)(-dev)?`)
	// systemPackage matches what "pip freeze" lists in Anaconda and in the Python of a Linux distribution.
	systemPackage = anyOf(`conda(-.*)? anaconda-.* navigator-updater clyent menuinst (lib)?mamba(py)? ruamel-yaml-conda
		pkg-resources python-apt apturl command-not-found cloud-init ubuntu-.* ufw unattended-upgrades distro-info language-selector
		systemd-python dbus-python cupshelpers`)
	// bundledPackage matches the parts of Anaconda that some scripts use directly.
	bundledPackage = anyOf(`pycosat mkl-(fft|random|service)`)

	// installerDir matches the directories from which conda, Poetry and Apple install public packages.
	installerDir  = lazyregexp.New(`_\d{10,}\b|/(conda-bld|croot|feedstock_root|tmp/build|pypoetry/artifacts|AppleInternal|BuildRoots|ci(_\w+)?)/`)
	wheelName     = lazyregexp.New(`^([\w.]+)-(\d[^-]*)-.*\.whl$`)
	variantSuffix = lazyregexp.New(`\+(cpu|cu\d|cuda|rocm|mkl|computecanada)[\w.]*`)
	gpuExtra      = lazyregexp.New(`^\[(and-cuda|cuda[\w-]*)\]$`)
)

// realNames maps the names of modules, and of builds for other hardware, to the packages that people mean by them.
var realNames = map[string]string{
	"sklearn": "scikit-learn", "skimage": "scikit-image", "cv2": "opencv-python-headless", "pil": "pillow", "yaml": "pyyaml",
	"dateutil": "python-dateutil", "mpl-toolkits": "matplotlib", "matplotlib-pyplot": "matplotlib", "pylab": "matplotlib",
	"pytorch": "torch", "tensorflow-gpu": "tensorflow", "tensorflow-macos": "tensorflow", "onnxruntime-gpu": "onnxruntime",
	"faiss-gpu": "faiss-cpu",
}

// IsGPULibrary reports whether a package is only useful with a GPU.
func IsGPULibrary(name string) bool { return gpuPackage.MatchString(name) }

// omits reports whether a package has no place in an image, and notes why.
func (r *reader) omits(name string, pinned bool) bool {
	switch normal := Normalize(name); {
	case foreignPackage.MatchString(normal):
		r.note(noteForeign, name)
	case IsGPULibrary(normal):
		r.note(noteGPU, name)
	case systemPackage.MatchString(normal):
		r.note(noteSystem, name)
	case pinned && bundledPackage.MatchString(normal):
		r.note(noteBundled, name)
	default:
		return false
	}
	return true
}

// add appends a requirement to a list, after adapting it to Linux without a GPU.
func (r *reader) add(ctx context.Context, q Requirement, list *[]Requirement) error {
	if index.IsRemote(q.Source) || fsutil.Exists(q.Source) {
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
	case slices.Contains(strings.Fields(standardModules), q.Name):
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
	q.Name = cmp.Or(realNames[q.Name], q.Name)
	q.Specifier = variantSuffix.ReplaceAllString(q.Specifier, "")
	q.Extras = gpuExtra.ReplaceAllString(q.Extras, "")
	if q.String() != before {
		q.Hashes = nil
		r.note(noteRenamed, q.String()+" instead of "+before)
	}
	*list = append(*list, q)
	return nil
}

// replaceMissingSource handles the paths that "pip freeze" prints for packages that conda installed. Other paths are
// errors: a public package with the name of a private project could be anything.
func (r *reader) replaceMissingSource(q *Requirement) error {
	wheel := wheelName.FindStringSubmatch(filepath.Base(q.Source))
	builtElsewhere := installerDir.MatchString(filepath.ToSlash(q.Source)) || filepath.Base(q.Source) == "work"
	if q.Name == "" || !builtElsewhere {
		return fmt.Errorf("%s does not exist; correct the path (relative paths start at this file's directory), or write only the name if the package is public", q.Source)
	}
	if wheel != nil {
		q.Specifier = "==" + wheel[2]
	}
	q.Source = ""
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
