// Package tests runs the programs of the examples federated and evolution in the sandbox, on made-up images. It has a
// folder of its own since Go, with cgo on, refuses a package beside C files.
package tests

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

func TestMain(m *testing.M) {
	if child := (sandbox.Extensions{}).Child(os.Args[1:]); child != nil {
		os.Exit(child(os.Stdin, os.Stdout))
	}
	os.Exit(m.Run())
}

const side, pixels = 28, 28 * 28

// files are a program's inputs or outputs, by their paths.
type files map[string][]byte

// with is a copy that has other files, too, behind a prefix.
func (f files) with(prefix string, others files) files {
	all := maps.Clone(f)
	for path, content := range others {
		all[prefix+path] = content
	}
	return all
}

// changed is a copy with some bytes of one file replaced.
func (f files) changed(path string, at int, to ...byte) files {
	content := slices.Clone(f[path])
	copy(content[at:], to)
	return f.with("", files{path: content})
}

func words(numbers ...int) (b []byte) {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

// madeUp is a set of noisy images in which each digit is a bar at a height of its own.
func madeUp(set string, count int) files {
	random := rand.NewPCG(uint64(count), 0)
	images, labels := words(0x803, count, side, side), words(0x801, count)
	for range count {
		digit := int(random.Uint64() % 10)
		labels = append(labels, byte(digit))
		for pixel := range pixels {
			ink := byte(random.Uint64() % 64)
			if pixel/side/2 == 2+digit {
				ink += 160
			}
			images = append(images, ink)
		}
	}
	return files{set + "-images": images, set + "-labels": labels}
}

// Neither fills its last batch or block.
var trainSet, testSet = madeUp("train", 1030), madeUp("test", 300)

// machine runs programs as a volunteer does.
type machine struct{ sandbox.Runner }

func newMachine(t *testing.T) *machine {
	t.Helper()
	command, err := sandbox.ChildCommand()
	if err != nil {
		t.Fatal(err)
	}
	return &machine{sandbox.Runner{Command: command, Eager: true, Code: sandbox.NewCodeCache(t.TempDir(), 1<<26)}}
}

// result is what a program left: stdout, and files behind out/.
type result struct {
	files  files
	exit   task.Exit
	stderr string
	work   uint64
}

// run takes a program and its arguments, such as "evolution/compete 1 0 256".
func (m *machine) run(t *testing.T, command string, in files) result {
	t.Helper()
	args := strings.Fields(command)
	module, err := os.ReadFile("../../" + args[0] + ".wasm")
	if err != nil {
		t.Fatal(err)
	}
	q := sandbox.Request{
		Module: module, Meter: wasm.MatrixMeter, Args: args[1:],
		Limits: task.Limits{Work: 2e10, Memory: 64 << 20, Output: 2 << 20, Wall: 300_000},
	}
	for _, path := range slices.Sorted(maps.Keys(in)) {
		q.Inputs = append(q.Inputs, sandbox.InputFile{Path: path, Size: int64(len(in[path])), Content: bytes.NewReader(in[path])})
	}
	o, err := m.Run(t.Context(), q, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := result{files: files{}, exit: o.Exit, stderr: o.Diagnostic, work: o.Work}
	for i, output := range o.Outputs {
		if output.Name != task.OutputStderr {
			r.files[output.Name] = o.Contents[i]
		}
	}
	return r
}

func (m *machine) mustRun(t *testing.T, command string, in files) result {
	t.Helper()
	r := m.run(t, command, in)
	if r.exit != 0 || r.stderr != "" {
		t.Fatalf("%s: got exit %d and %q, want exit 0 and silence", command, r.exit, r.stderr)
	}
	return r
}

// example is a job with rounds, in small.
type example struct {
	name, task, reduction string
	tasks, rounds         int
	digest                string // of the last model
}

var examples = []example{
	{"federated", "federated/train {round} {index} 10 2 10 0.05", "federated/average", 2, 3, "195ae3bb5d917ca9"},
	{"evolution", "evolution/compete {round} {index} 256", "evolution/update {round} 2 0.9", 2, 8, "f389752bc2e2cb1d"},
}

type point struct{ Accuracy, Loss float64 }

// play runs all rounds, and returns the curve and the last model's digest.
func (m *machine) play(t *testing.T, e example) (curve []point, digest string) {
	t.Helper()
	var previous files
	for round := 1; round <= e.rounds; round++ {
		fill := func(command string, index int) string {
			return strings.NewReplacer("{round}", fmt.Sprint(round), "{index}", fmt.Sprint(index)).Replace(command)
		}
		results := testSet.with("results/previous/", previous)
		for index := range e.tasks {
			r := m.mustRun(t, fill(e.task, index), trainSet.with("results/previous/", previous))
			results = results.with(fmt.Sprintf("%010d/", index), r.files)
		}
		previous = m.mustRun(t, fill(e.reduction, 0), results).files
		var p point
		if err := json.Unmarshal(previous["stdout"], &p); err != nil {
			t.Fatalf("round %d printed %q: %v", round, previous["stdout"], err)
		}
		curve = append(curve, p)
	}
	return curve, task.Sum(previous["out/model.bin"]).String()[:16]
}

func TestExamplesLearnTheSameModelWithOtherKernels(t *testing.T) {
	needsLong(t)
	m, supported := newMachine(t), matrix.Supported()
	for _, e := range examples {
		for _, m.Kernels = range []string{supported[0].Name, supported[len(supported)/2].Name} {
			curve, digest := m.play(t, e)
			first, last := curve[0], curve[len(curve)-1]
			if last.Accuracy < 0.95 || last.Loss > first.Loss/2 || digest != e.digest {
				t.Errorf("%s with %s: got the curve %v and the model %s, want 95 %%, half of the loss, and %s", e.name, m.Kernels, curve, digest, e.digest)
			}
		}
	}
}

func TestAverageIsTheMean(t *testing.T) {
	model := func(weight float32) files {
		b, err := binary.Append(nil, binary.LittleEndian, slices.Repeat([]float32{weight}, 199_210))
		if err != nil {
			t.Fatal(err)
		}
		return files{"out/model.bin": b}
	}
	r := newMachine(t).mustRun(t, "federated/average", testSet.with("0000000000/", model(-0.5)).with("0000000007/", model(0.5)))
	// A model of zeros finds all digits equally likely, which costs ln 10.
	if !bytes.Equal(r.files["out/model.bin"], model(0)["out/model.bin"]) || !bytes.Contains(r.files["stdout"], []byte(`"loss": 2.3026}`)) {
		t.Errorf("got another model than zeros, or another loss than 2.3026: %s", r.files["stdout"])
	}
}

func TestClientsReadOnlyTheirShare(t *testing.T) {
	// Of 20 clients with 51 images each, round 2 has the last ten. Image 600 is client 11's.
	m := newMachine(t)
	in := trainSet.with("results/previous/", m.mustRun(t, "federated/train 1 0 20 1 32 0.1", trainSet).files)
	other := in.changed("train-images", 16+600*pixels+400, 255, 0, 255)
	for index, want := range []bool{false, true, false} {
		command := fmt.Sprintf("federated/train 2 %d 20 1 32 0.1", index)
		a, b := m.mustRun(t, command, in), m.mustRun(t, command, other)
		if got := !bytes.Equal(a.files["out/model.bin"], b.files["out/model.bin"]); got != want {
			t.Errorf("task %d depends on the image: %v, want %v", index, got, want)
		}
	}
}

func TestEvolutionComputesProductsAndReturnsLittle(t *testing.T) {
	r := newMachine(t).mustRun(t, "evolution/compete 1 0 1024", trainSet)
	// Four blocks, each with the network and 25 broods, by the formula in docs/use/matrices.md.
	const products = 4 * 26 * (512 + 160*256*(1+pixels/16))
	if share := products / float64(r.work); share < 0.9 || share > 1 {
		t.Errorf("products are %.3f of the work, want 0.9 to 1", share)
	}
	if got := len(r.files["out/votes.bin"]) + len(r.files["stdout"]); got != 500 {
		t.Errorf("the result has %d bytes, want 500", got)
	}
}

func TestProgramsComplain(t *testing.T) {
	const train, compete, update = "federated/train 1 0 10 1 32 0.1", "evolution/compete 1 0 256", "evolution/update 1 8 0.9"
	votes, notNumbers := files{"out/votes.bin": make([]byte, 500)}, files{"out/model.bin": bytes.Repeat([]byte{0xff}, 4*199_210)}
	m := newMachine(t)
	for _, c := range []struct {
		command string
		in      files
		exit    task.Exit
		says    string
	}{
		{"federated/train", trainSet, 2, "usage"},
		{"federated/train {round} 0 10 1 32 0.1", trainSet, 2, `ROUND is "{round}"`},
		{"federated/train 0 0 10 1 32 0.1", trainSet, 2, "from 1 to 10000"},
		{"federated/train 1 10 10 1 32 0.1", trainSet, 2, "from 0 to 9"},
		{"federated/train 1 0 10 1 129 0.1", trainSet, 2, "from 1 to 128"},
		{"federated/train 1 0 10 1 32 NaN", trainSet, 2, `RATE is "NaN"`},
		{"federated/train 1 0 2000 1 32 0.1", trainSet, 3, "too few for 2000 clients"},
		{"federated/train 2 0 10 1 32 0.1", trainSet, 3, "previous/out/model.bin cannot be opened"},
		{train, testSet, 3, "train-images cannot be opened"},
		{train, trainSet.changed("train-images", 0, 0x1f, 0x8b), 3, "not an unpacked IDX file"},
		{train, trainSet.changed("train-images", 8, words(32)...), 3, "28 by 28"},
		{train, trainSet.changed("train-images", 4, words(0)...), 3, "has 0 images"},
		{train, trainSet.changed("train-images", 4, 0xff), 3, "allowed are 1 to"},
		{train, trainSet.changed("train-labels", 4, words(7)...), 3, "with 1030 labels"},
		{train, trainSet.changed("train-labels", 8+5, 10), 3, "image 5 has the label 10"},
		{train, trainSet.with("", files{"train-images": trainSet["train-images"][:999]}), 3, "ends too early"},
		{"federated/average", testSet, 3, "no inputs"},
		{"federated/average", testSet.with("0000000000/", files{"out/model.bin": {1}}), 3, "does not have 796840 bytes"},
		{"federated/average", testSet.with("0000000000/", notNumbers), 6, "Lower the learning rate"},
		{"evolution/compete 1 0", trainSet, 2, "usage"},
		{"evolution/compete 1 0 300", trainSet, 2, "multiple of 256"},
		{"evolution/compete 1 0 2048", trainSet, 3, "only 1030 training images"},
		{"evolution/compete 2 0 256", trainSet.with("results/previous/", notNumbers), 3, "does not have 125440 bytes"},
		{compete, nil, 3, "train-images cannot be opened"},
		{"evolution/update 1 8 1.5", testSet.with("0000000000/", votes), 2, `DECAY is "1.5"`},
		{"evolution/update 2 8 0.9", testSet.with("0000000000/", votes), 3, "master.bin cannot be opened"},
		{update, testSet.with("0000001000/", votes), 3, "at most 1000 tasks"},
		{update, testSet.with("0000000000/", files{"stdout": {1}}), 3, "votes.bin cannot be opened"},
		{update, trainSet.with("0000000000/", votes), 3, "test-images cannot be opened"},
	} {
		r := m.run(t, c.command, c.in)
		if r.exit != c.exit || !strings.Contains(r.stderr, c.says) || len(r.files["stdout"])+len(r.files["out/model.bin"]) > 0 {
			t.Errorf("%s: got exit %d and %q, want exit %d, %q and no result", c.command, r.exit, r.stderr, c.exit, c.says)
		}
	}
}
