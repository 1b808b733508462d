package gpu_test

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/lab/gputest"
	"github.com/sheafgrid/sheaf/lab/slow"
)

var products = flag.Int("products", 150, "random products for each back end")

func TestMain(m *testing.M) {
	gputest.Play()
	os.Exit(m.Run())
}

func open(t testing.TB, l *gpu.Lender) *gpu.Session {
	t.Helper()
	s, err := l.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func wantReference(t *testing.T, s *gpu.Session, seed uint64, typ matrix.Type, m, n, k int) {
	t.Helper()
	got := matrix.Sample(seed, typ, m, n, k)
	want := got.Fork()
	matrix.Reference(want)
	if s.Multiply(got); !bytes.Equal(got.C.Bytes, want.C.Bytes) {
		t.Fatalf("%s, %d by %d by %d, seed %d: it differs from the reference", typ, m, n, k, seed)
	}
}

// standIn puts a libcuda before the helper that runs the kernels on the processor.
func standIn(t testing.TB) { standInWith(t, "-UNO_DEVICE_FILES") }

func standInWith(t testing.TB, macro string) {
	if _, err := exec.LookPath("clang-14"); err != nil {
		t.Skip("clang-14 is not installed")
	}
	dir := t.TempDir()
	out, err := exec.Command("clang-14", "-std=c++17", "-O2", "-ffp-contract=off", "-fno-exceptions", "-Wall", "-Werror", "-shared", "-fPIC",
		macro, "-o", filepath.Join(dir, "libcuda.so.1"), "cuda/testdata/libcuda.cpp").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("LD_LIBRARY_PATH", dir)
}

// Each back end, in the real helper behind its walls. The processor would mend a wrong block, so the card must also have
// computed every product.
func TestBackEnds(t *testing.T) {
	slow.Test(t)
	helper := gputest.Build(t)
	t.Setenv(gpu.TryFloatsVariable, "1")
	for api, install := range map[string]func(testing.TB){"vulkan": gputest.Lavapipe, "cuda": standIn} {
		t.Run(api, func(t *testing.T) {
			install(t)
			card := gputest.PlayedCard()
			card.ID = api + ":0"
			lender := helper.Lend(card)
			s, random := open(t, lender), rand.New(rand.NewPCG(1, 2))
			shapes := [][3]int{{1, 1, 1}, {64, 64, 16}, {63, 65, 15}, {65, 63, 17}, {128, 128, 128}, {129, 1, 300}, {3, 257, 129}}
			count := 3*len(shapes) + *products
			for i := range count {
				shape := [3]int{1 + random.IntN(70), 1 + random.IntN(70), 1 + random.IntN(70)}
				if i/3 < len(shapes) {
					shape = shapes[i/3]
				}
				wantReference(t, s, uint64(i), matrix.Types[i%3], shape[0], shape[1], shape[2])
			}
			if status := lender.Status(); status.Err != nil || status.Products != uint64(count) {
				t.Errorf("the card computed %d of %d products: %v", status.Products, count, status.Err)
			}
		})
	}
}

func TestLavapipeIsUsedOnlyWhenForced(t *testing.T) {
	gputest.Lavapipe(t)
	cards, err := gputest.Build(t).Cards(t.Context())
	cards = slices.DeleteFunc(cards, func(c gpu.Card) bool { return !c.Software })
	if err != nil || len(cards) != 1 {
		t.Fatal(cards, err)
	}
	c := cards[0]
	t.Log(c)
	if a := c.Types[matrix.Int8]; !strings.HasPrefix(c.Name, "llvmpipe") || a.Refusal != "" || a.Speed <= 0 || a.Side == 0 || a.From != 0 {
		t.Errorf("int8 on %s: %+v", c.Name, a)
	}
	if refusal := c.Types[matrix.Float32].Refusal; !strings.Contains(refusal, "is not guaranteed to preserve subnormal") {
		t.Errorf("f32 is refused because: %q", refusal)
	}
	if _, err := gpu.Best(cards, false); !errors.Is(err, gpu.ErrNoCard) {
		t.Errorf("not forced: %v", err)
	}
	if _, err := gpu.Best(cards, true); err != nil {
		t.Errorf("forced: %v", err)
	}
}

func TestBrokenCUDAIsReportedAlthoughVulkanWorks(t *testing.T) {
	slow.Test(t)
	gputest.Lavapipe(t)
	standInWith(t, "-DNO_DEVICE_FILES")
	cards, failures, err := gputest.Build(t).Survey(t.Context())
	if err != nil || len(cards) != 1 || len(failures) != 1 {
		t.Fatal(cards, failures, err)
	}
	if f := failures[0]; f.API != "cuda" || !strings.Contains(f.Err.Error(), "nvidia-modprobe -c 0 -u") {
		t.Errorf("got %v, want CUDA's failure with the remedy", f)
	}
}

func TestHelpersThatAreNone(t *testing.T) {
	for name, c := range map[string]struct {
		helper gpu.Helper
		want   string
	}{
		"missing":       {gpu.Helper{}, "must be in the same directory as sheaf"},
		"no file":       {gpu.Helper{Command: []string{"/nonexistent"}}, "starting /nonexistent"},
		"silent":        {gpu.Helper{Command: []string{"false"}}, "exited (exit status 1)"},
		"another":       {gpu.Helper{Command: []string{"echo"}}, "invalid response"},
		"endless":       {gpu.Helper{Command: []string{"sh", "-c", "exec cat /dev/zero"}}, "invalid response"},
		"without cards": {gpu.Helper{Command: []string{"sh", "-c", "echo null"}}, "no GPU was found"},
		"older":         {gpu.Helper{Command: []string{"sh", "-c", `exec "$0" gpu-played none protocol-0 vulkan`, os.Args[0]}}, "different releases"},
	} {
		t.Setenv(gpu.HelperVariable, filepath.Join(t.TempDir(), "sheaf-gpu"))
		if cards, err := c.helper.Cards(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, %v; want %q", name, cards, err, c.want)
		}
	}
}
