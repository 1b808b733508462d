package matrix

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/cpu"
)

func init() {
	if cpu.X86.HasAVX512VNNI && cpu.X86.HasAVX512VL {
		twin := i8AVXVNNI
		twin.tile = tileI8AVXVNNITwin
		tested = append(tested, Kernels{Name: "avx-vnni-twin", of: [...]*kernel{&twin, &f32AVX2, &f64AVX2}})
	}
}

// No emulator has AVX-VNNI. Where the processor lacks it too, the twin runs in its place, and a disassembler says that
// both are the same instructions.
func TestTwinHasTheSameInstructions(t *testing.T) {
	if _, err := exec.LookPath("objdump"); err != nil {
		t.Skip("there is no objdump")
	}
	binary := filepath.Join(t.TempDir(), "matrix.test")
	if out, err := exec.Command("go", "test", "-c", "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	vectors := func(function string) []string {
		out, err := exec.Command("objdump", "--no-show-raw-insn", "--disassemble=github.com/sheafgrid/sheaf/internal/matrix."+function+".abi0", binary).Output()
		if err != nil {
			t.Skipf("this is not GNU's objdump: %v", err)
		}
		return regexp.MustCompile(`\t(\{vex\} )?v.*`).FindAllString(string(out), -1)
	}
	kernel, twin := vectors("tileI8AVXVNNI"), vectors("tileI8AVXVNNITwin")
	for i := range twin {
		twin[i] = strings.Replace(twin[i], "vpdpbusd", "{vex} vpdpbusd", 1)
	}
	if !slices.Equal(kernel, twin) || strings.Count(strings.Join(kernel, ""), "{vex}") != 12 {
		t.Errorf("the kernel:\n%s\nits twin:\n%s", strings.Join(kernel, "\n"), strings.Join(twin, "\n"))
	}
}
