// Package image reads container images, and unpacks them for the sandbox.
//
// A publisher's machine turns what docker, podman, skopeo or umoci saved into a Manifest and layers (Read). The manifest
// is the program that is signed; a volunteer's machine makes a root folder of it (Unpack). Both judge each layer by the
// same rules, so what a publisher may submit can be unpacked.
//
// It promises that unpacking writes nothing outside of its folder, makes no device and no file with special rights, and
// takes no more of the disk than the manifest says. It starts no goroutine that outlives a call or a reader, and never
// runs anything.
package image

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/task"
)

// ErrImage is wrapped by every refusal of an image. The text says what to do instead.
var ErrImage = imagedir.ErrImage

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w %s", ErrImage, fmt.Sprintf(format, args...))
}

// Bounds of an image, beside task.MaxImage and task.MaxLayers. They count what later layers replace, too.
const (
	MaxFiles    = 500_000
	MaxMirrored = 20_000   // entries directly in the working or home directory, in version 2
	maxManifest = 64 << 10 // bytes
	maxPath     = 1024     // bytes of a file's path, and of a link's target
)

// Manifest is an image as its publisher signs it.
type Manifest struct {
	// Version selects the rules for unpacking and what a command sees: 1 to 4. Zero means 1. Results are compared between
	// releases, so the behaviour of a released version never changes.
	Version int `json:"-"`

	Arch        string   `json:"arch"`                  // amd64 or arm64
	Layers      []Layer  `json:"layers"`                // the lowest first
	Unpacked    int64    `json:"unpacked"`              // bytes that their files take on a disk, at most
	Environment []string `json:"environment,omitempty"` // NAME=value
	Folder      string   `json:"folder,omitempty"`      // the image's WORKDIR, if it contains files

	// Strict makes version 1 refuse file locks and process groups, instead of pretending to provide them. New jobs have it.
	Strict bool `json:"strict,omitempty"`

	// These require version 2.
	Home   string `json:"home,omitempty"`   // the directory whose contents commands find in $HOME
	Pinned bool   `json:"pinned,omitempty"` // the image's libraries always use their code for x86-64 level 3
}

// Layer is a compressed tar archive.
type Layer = imagedir.Layer

// manifestHeader is the format of the first line, which holds the version.
const manifestHeader = "sheaf image %d\n"

// IsVersion2 reports whether the rules of version 2 apply, as they also do in later versions. It returns false for nil.
func (m *Manifest) IsVersion2() bool { return m != nil && m.Version >= 2 }

// IsVersion3 reports whether links and other special files are left out of the outputs, instead of failing the task.
func (m *Manifest) IsVersion3() bool { return m != nil && m.Version >= 3 }

// IsStrict reports whether file locks and process groups either work or fail, and threads wait passively.
func (m *Manifest) IsStrict() bool { return m != nil && (m.Strict || m.Version >= 4) }

// Encode is the manifest's one canonical form.
func (m *Manifest) Encode() []byte {
	text, _ := json.Marshal(m) // it has nothing that JSON cannot say
	return append(fmt.Appendf(nil, manifestHeader, max(m.Version, 1)), text...)
}

// Earlier returns the encodings of the manifest under versions 2 and 3, which older jobs may have had.
func (m *Manifest) Earlier() [][]byte {
	two, three := *m, *m
	two.Version, three.Version = 2, 3
	return [][]byte{two.Encode(), three.Encode()}
}

// Decode reads what Encode wrote, and nothing else. Errors wrap ErrImage.
func Decode(b []byte) (*Manifest, error) {
	if len(b) > maxManifest {
		return nil, refuse("has a manifest of %d bytes, but the limit is %d bytes; use fewer environment variables", len(b), maxManifest)
	}
	m := &Manifest{}
	for _, version := range []int{2, 3, 4} {
		if bytes.HasPrefix(b, fmt.Appendf(nil, manifestHeader, version)) {
			m.Version = version
		}
	}
	_, text, ok := bytes.Cut(b, []byte("\n"))
	if !ok || json.Unmarshal(text, m) != nil || !bytes.Equal(m.Encode(), b) {
		return nil, refuse("has no manifest that this version of Sheaf can read")
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	return m, nil
}

// Meter is that of an encoded manifest.
func Meter(b []byte) (uint16, error) {
	m, err := Decode(b)
	if err != nil {
		return 0, err
	}
	return m.Meter(), nil
}

func (m *Manifest) check() error {
	switch {
	case m.Unpacked < 1, m.IsVersion2() && m.Strict, !m.IsVersion2() && (m.Pinned || m.Home != ""):
		return refuse("has no manifest that this version of Sheaf can read")
	case m.Pinned && m.Arch != "amd64":
		return refuse("is for %.40s, but only images for amd64 can be pinned", m.Arch)
	case m.Meter() == 0:
		return otherProcessor("linux", m.Arch)
	case m.Unpacked > task.MaxImage:
		return tooLarge(m.Unpacked)
	case m.Folder != "" && (!path.IsAbs(m.Folder) || len(m.Folder) > maxPath || strings.ContainsRune(m.Folder, 0)):
		return refuse("has the working directory %.80q, which is not an absolute path", m.Folder)
	}
	for _, dir := range []string{m.Folder, m.Home} {
		if m.IsVersion2() && dir != "" && !isOwnDir(dir) {
			return refuse("has an invalid working or home directory %.80q", dir)
		}
	}
	for _, v := range m.Environment {
		if strings.IndexByte(v, '=') < 1 || strings.ContainsRune(v, 0) {
			return refuse("has an invalid environment variable %.80q; expected NAME=value", v)
		}
	}
	if err := m.Needs().Check(); err != nil {
		return refuse("%v", err)
	}
	return nil
}

// isOwnDir reports whether dir is a clean absolute path below the root, and outside the directories that the sandbox fills.
func isOwnDir(dir string) bool {
	below, absolute := strings.CutPrefix(dir, "/")
	return absolute && below != "" && path.Clean(dir) == dir && len(dir) <= maxPath && !strings.ContainsRune(dir, 0) && !isMounted(below)
}

func otherProcessor(system, arch string) error {
	return refuse("is for %.40s/%.40s, but volunteers run linux/amd64 and linux/arm64; build it with --platform linux/amd64", system, arch)
}

// Meter is that of the image's programs, or 0 where volunteers have no such processor.
func (m *Manifest) Meter() uint16 {
	switch {
	case m.Pinned:
		return task.MeterPinnedAMD64
	case m.IsVersion2():
		return map[string]uint16{"amd64": task.MeterImage2AMD64, "arm64": task.MeterImage2ARM64}[m.Arch]
	}
	return map[string]uint16{"amd64": task.MeterImageAMD64, "arm64": task.MeterImageARM64}[m.Arch]
}

// Needs is what a job that runs in the image says of it. Layers are unpacked one at a time, so the disk must have room
// for the largest beside the files.
func (m *Manifest) Needs() *task.Image {
	needs := &task.Image{Version3: m.Version == 3, Strict: m.IsStrict()}
	for _, l := range m.Layers {
		needs.Layers = append(needs.Layers, task.Input{Blob: l.Blob, Size: l.Size})
		needs.Disk = max(needs.Disk, m.Unpacked+l.Size)
	}
	return needs
}

// Files names the unpacked files. Images that differ only in their variables or working directory share them.
func (m *Manifest) Files() task.Digest {
	name := task.Sum((&Manifest{Version: min(m.Version, 2), Layers: m.Layers, Unpacked: m.Unpacked}).Encode())
	name[0] ^= 1 // so nobody can make a blob of that name, which would take their place in a cache
	return name
}

// WorkFolder is the current folder of commands. It has the inputs, and what they write there is returned as if
// it lay in /out. It is not /out itself, where an output may need an input's name.
const WorkFolder = "/out/.work"

// ParentVariable lists, with colons between them, the entries of WorkFolder that version 2 also shows in its parent.
const ParentVariable = "SHEAF_PARENT"

// HomeFolder is the writable directory in which commands find the contents of Manifest.Home.
const HomeFolder = "/tmp/home"

// Begins returns the working directory of commands. In version 2, the contents of Folder appear in WorkFolder.
func (m *Manifest) Begins() string {
	if m.IsVersion2() {
		return WorkFolder
	}
	return cmp.Or(m.Folder, WorkFolder)
}

// What commands find in their environment where the image does not say otherwise. Most tasks have one core, and their
// results are compared.
var usualVariables = []string{
	"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "USER=nobody", "OMP_NUM_THREADS=1", "PYTHONHASHSEED=0",
}

// Variables is the environment of commands. Home and scratch files are always where they can be written.
func (m *Manifest) Variables(more ...string) (list []string) {
	defaults, home := usualVariables, "/tmp"
	if m.IsVersion2() {
		defaults = append(slices.Clip(defaults), "PYTHONDONTWRITEBYTECODE=1") // bytecode would use up the room for outputs
	}
	if m.IsStrict() { // on a busy machine, a spinning thread takes the time of the one that it waits for
		defaults = append(slices.Clip(defaults), "OMP_WAIT_POLICY=passive", "OPENBLAS_THREAD_TIMEOUT=4")
	}
	if m.Home != "" {
		home = HomeFolder
	}
	at := map[string]int{}
	for _, group := range [][]string{defaults, m.Environment, {"HOME=" + home, "TMPDIR=/tmp"}, more} {
		for _, v := range group {
			name, _, _ := strings.Cut(v, "=")
			if i, known := at[name]; known {
				list[i] = v
			} else {
				at[name], list = len(list), append(list, v)
			}
		}
	}
	return list
}

// WorkspaceVariables returns the variables that adapt the image to a task's workspace, which may be nil. The thread counts
// that an image's author has chosen stay, unless they are the pins of an environment.
func (m *Manifest) WorkspaceVariables(w *task.Workspace) (list []string) {
	if w == nil {
		return nil
	}
	cores := max(1, w.Cores)
	list = append(list, fmt.Sprint("SHEAF_CORES=", cores))
	if !(&task.Setup{Env: m.Environment}).Sets("OMP_NUM_THREADS") {
		list = append(list, fmt.Sprint("OMP_NUM_THREADS=", cores))
	}
	if m.Pinned && w.Checkpoint { // programs time their checkpoints by the clock
		list = append(list, "SHEAF_CLOCK_STEP=real")
	}
	if !m.Pinned || cores == 1 {
		return list
	}
	for _, v := range m.Environment {
		if name, found := strings.CutSuffix(v, "_THREADS=1"); found {
			list = append(list, fmt.Sprint(name, "_THREADS=", cores))
		}
	}
	return append(list, "SHEAF_POOLS=concurrent", fmt.Sprintf("HWLOC_SYNTHETIC=core:%d pu:1", cores))
}

// Candidates are the paths that a command's name may stand for, in the order in which a shell tries them.
func Candidates(name string, variables []string) (paths []string) {
	if strings.Contains(name, "/") {
		return []string{name}
	}
	for _, v := range variables {
		if folders, ok := strings.CutPrefix(v, "PATH="); ok {
			for folder := range strings.SplitSeq(folders, ":") {
				paths = append(paths, path.Join(folder, name))
			}
		}
	}
	return paths
}
