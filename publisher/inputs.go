package publisher

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// The directories with the files that recomputing needs.
const (
	inputsName = "inputs" // under the paths that tasks see
	blobsName  = "blobs"  // under their digests: programs, layers, and inputs whose paths cannot be used

	inputPartsName = "inputs.part" // downloads that a later fetch can continue
)

// ManifestInputs says that a directory was fetched with a job file, programs and inputs.
type ManifestInputs struct {
	Files int `json:"files"` // that it holds; the cluster no longer had the others

	// Missing has the names that those others would have. It is not stored, so only a fetch sets it.
	Missing []string `json:"-"`
}

// owns reports whether a name at the top of the directory belongs to the inputs. m may be nil.
func (m *ManifestInputs) owns(name string) bool {
	return m != nil && slices.Contains([]string{JobFileName, inputsName, blobsName, inputPartsName}, name)
}

// inputList names the programs, inputs and index pages of a job or a chain, and decides where its directory keeps them.
type inputList struct {
	files []task.OutputFile // each Size is a limit, since a specification does not give the sizes of programs and pages

	root      *os.Root
	fetchPage func(task.OutputFile) // if set, it is called before a page is read from root
	indexDir  string
	taken     map[string]task.Digest // by task.FoldName; a directory has the zero digest
}

func newInputList(root *os.Root) *inputList {
	return &inputList{root: root, indexDir: blobsName, taken: map[string]task.Digest{}}
}

// addJobFolder lists the files of a job's own directory. If an index page is missing, so are the files that it names.
func (l *inputList) addJobFolder(spec *task.JobSpec) {
	if spec.Split.Kind == task.SplitTable { // the table of results needs these pages too
		l.indexDir = indexName
	}
	l.addJob(spec)
}

// listInputs lists the files of all steps. Of the results that they read, it lists only those of outside jobs.
func (f *ChainFolder) listInputs(l *inputList) {
	for i, s := range f.Chain.Steps {
		l.addJob(&s.Job)
		for k := range f.Manifest.Steps[i].Rounds {
			l.addInputs(f.outsideResults(i, uint32(k+1)))
		}
	}
}

// outsideResults returns the files that a step's job has read from jobs outside the chain.
func (f *ChainFolder) outsideResults(step int, round uint32) (files []task.Input) {
	for _, link := range f.Chain.Steps[step].After {
		if link.Job.IsZero() {
			continue
		}
		job, err := ReadJobFolder(f.JobDir(step, round))
		if err == nil { // Verify reports the others
			files = append(files, linked(job.Spec, link)...)
		}
	}
	return files
}

func (l *inputList) addJob(spec *task.JobSpec) {
	l.addBlob(spec.Program, wasm.MaxLargeBytes)
	if spec.Reduce != nil {
		l.addBlob(spec.Reduce.Program, wasm.MaxLargeBytes)
	}
	if examiner, _ := spec.Examiner(); !examiner.IsZero() {
		l.addBlob(examiner, wasm.MaxLargeBytes)
	}
	l.addInputs(spec.AllInputs())
	if spec.Split.Kind == task.SplitLines {
		lines := spec.Split.Lines
		l.addInput(lines.Path, lines.Blob, lines.Size)
	}
	if spec.HasIndex(0) {
		l.addIndex(spec)
	}
}

// addIndex lists the pages of a split, and the files in their input columns.
func (l *inputList) addIndex(spec *task.JobSpec) {
	index := l.addPage(spec.Split.Index())
	for _, i := range firstOfEachPage(spec) {
		digest, err := task.PageDigest(index, spec.PageOf(0, i))
		if err != nil { // the index is missing
			return
		}
		page := l.addPage(digest)
		if spec.Split.Kind != task.SplitTable {
			continue
		}
		cells, _, _ := spec.Split.Table.Files(page) // no task can be made of an invalid page
		for _, c := range cells {
			l.addInput(path.Clean(c.Name), c.Blob, c.Size)
		}
	}
}

// addPage lists an index or one of its pages, and returns its contents if the directory has them.
func (l *inputList) addPage(d task.Digest) []byte {
	page := task.OutputFile{Name: l.indexDir + "/" + d.String(), Size: maxIndexFile, Digest: d}
	l.claim(page)
	if l.fetchPage != nil {
		l.fetchPage(page)
	}
	b, err := readRegular(l.root, page.Name, page.Size)
	if err != nil || task.Sum(b) != d {
		return nil
	}
	return b
}

func (l *inputList) addInputs(inputs []task.Input) {
	for _, in := range inputs {
		l.addInput(in.Path, in.Blob, in.Size)
	}
}

// addInput lists a file under its own path, unless some system could not hold that path, another program might obey the
// file unasked, or a different file has the path already.
func (l *inputList) addInput(name string, d task.Digest, size int64) {
	safe := task.CheckPath(name) == nil && !slices.ContainsFunc(strings.Split(name, "/"), isProtectedDir)
	if !safe || !l.claim(task.OutputFile{Name: inputsName + "/" + name, Size: size, Digest: d}) {
		l.addBlob(d, size)
	}
}

func (l *inputList) addBlob(d task.Digest, limit int64) {
	l.claim(task.OutputFile{Name: blobsName + "/" + d.String(), Size: limit, Digest: d})
}

// claim lists a file once. It reports false if the name conflicts with another file or directory.
func (l *inputList) claim(file task.OutputFile) bool {
	name := task.FoldName(file.Name)
	if other, taken := l.taken[name]; taken {
		return other == file.Digest
	}
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if !l.taken[dir].IsZero() {
			return false
		}
		l.taken[dir] = task.Digest{}
	}
	l.taken[name] = file.Digest
	l.files = append(l.files, file)
	return true
}

// held returns the files that the directory has, with their actual sizes, and the names of the others.
func (l *inputList) held() (files []task.OutputFile, missing []string) {
	for _, file := range l.files {
		info, err := l.root.Lstat(file.Name)
		if err != nil {
			missing = append(missing, file.Name)
			continue
		}
		file.Size = info.Size()
		files = append(files, file)
	}
	return files, missing
}

// Inputs returns the programs, inputs and index pages that the directory holds. It does not check their contents. The
// programs and inputs of a chain's jobs are in the chain's directory instead.
func (j *JobFolder) Inputs() ([]Blob, error) {
	return heldBlobs(j.Dir, func(l *inputList) { l.addJobFolder(j.Spec) })
}

// Inputs is like JobFolder.Inputs, for the files that the chain's jobs share.
func (f *ChainFolder) Inputs() ([]Blob, error) { return heldBlobs(f.Dir, f.listInputs) }

func heldBlobs(dir string, list func(*inputList)) (blobs []Blob, _ error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	l := newInputList(root)
	list(l)
	files, _ := l.held()
	for _, file := range files {
		blobs = append(blobs, place{name: file.Name}.blob(dir, file))
	}
	return blobs, nil
}
