//go:build linux && (amd64 || arm64)

package vulkan

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/lab/gputest"
)

// Both ways to memory, under Khronos' validation layer with its checks of synchronization. The layer prints what it
// finds, so the test runs again as a process of its own.
func TestValidUsage(t *testing.T) {
	const layer = "VK_LAYER_KHRONOS_validation"
	if os.Getenv("VK_INSTANCE_LAYERS") == layer {
		useBothMemories(t)
		return
	}
	gputest.Lavapipe(t)
	if _, err := os.Stat("/usr/share/vulkan/explicit_layer.d/VkLayer_khronos_validation.json"); err != nil {
		t.Skip("the validation layer is not installed (Debian: vulkan-validationlayers)")
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestValidUsage$")
	cmd.Env = append(os.Environ(), "VK_INSTANCE_LAYERS="+layer, "VK_LOADER_DEBUG=layer", "MESA_SHADER_CACHE_DISABLE=true",
		"VK_LAYER_ENABLES=VK_VALIDATION_FEATURE_ENABLE_SYNCHRONIZATION_VALIDATION_EXT")
	out, err := cmd.CombinedOutput()
	if text := string(out); err != nil || strings.Contains(text, "Validation ") || !strings.Contains(text, `Inserted device layer "`+layer) {
		t.Errorf("%v: %s", err, out)
	}
}

func useBothMemories(t *testing.T) {
	runtime.LockOSThread()
	api, memory := API{TryFloats: true}, make([]byte, gpu.MemorySize)
	if cards, err := api.Cards(); len(cards) != 1 {
		t.Fatal(cards, err)
	}
	for _, api.cards[0].ownMemory = range []bool{false, true} {
		d, err := api.Open(0)
		if err != nil {
			t.Fatal(err)
		}
		for _, typ := range matrix.Types {
			if err := driver.SelfTest(d, memory, typ); err != nil {
				t.Errorf("%s, with memory of its own %t: %v", typ, api.cards[0].ownMemory, err)
			}
		}
	}
}

// Lavapipe never fuses and always rounds to nearest, so only the SPIR-V shows that the kernels ask for that.
func TestKernelsAskForExactness(t *testing.T) {
	const (
		opExtInst, opDecorate, opFAdd, opFMul = 12, 71, 129, 133
		noContraction, fma                    = 42, 50
		modeSignedZero, modeRTE               = 4461, 4462
	)
	for _, typ := range matrix.Types[1:] {
		var modes, precise, arithmetic []uint32
		for op, words := range instructions(kernel(typ)) {
			switch {
			case op == opExecutionMode && len(words) == 4 && int(words[3]) == 8*typ.SumSize():
				modes = append(modes, words[2])
			case op == opDecorate && words[2] == noContraction:
				precise = append(precise, words[1])
			case op == opFAdd || op == opFMul:
				arithmetic = append(arithmetic, words[2])
			case op == opExtInst && words[4] == fma:
				t.Errorf("%s fuses", typ)
			}
		}
		if slices.Sort(modes); !slices.Equal(modes, []uint32{modeDenormPreserve, modeSignedZero, modeRTE}) {
			t.Errorf("%s has the execution modes %v", typ, modes)
		}
		if len(arithmetic) < 2 || slices.ContainsFunc(arithmetic, func(id uint32) bool { return !slices.Contains(precise, id) }) {
			t.Errorf("%s: of the sums and products %v, only %v must not be fused", typ, arithmetic, precise)
		}
	}
}

func TestFloatsNeedEveryPromise(t *testing.T) {
	both := widths{float32: 1, float64: 1}
	for name, c := range map[string]struct {
		lacks func(*card)
		want  [3]bool // by type: it may compute
	}{
		"nothing":               {func(*card) {}, [3]bool{true, true, true}},
		"doubles":               {func(c *card) { c.hasFloat64 = false }, [3]bool{true, true, false}},
		"subnormals of 32 bits": {func(c *card) { c.floats.denormPreserve.float32 = 0 }, [3]bool{true, false, true}},
		"rounding of 64 bits":   {func(c *card) { c.floats.roundingModeRTE.float64 = 0 }, [3]bool{true, true, false}},
		"signed zeros":          {func(c *card) { c.floats.signedZeroInfNanPreserve = widths{} }, [3]bool{true, false, false}},
	} {
		card := card{hasFloat64: true}
		card.floats.denormPreserve, card.floats.roundingModeRTE, card.floats.signedZeroInfNanPreserve = both, both, both
		c.lacks(&card)
		for _, typ := range matrix.Types {
			if err := card.refusal(typ, false); (err == nil) != c.want[typ] {
				t.Errorf("a card that lacks %s, %s: %v", name, typ, err)
			}
		}
	}
}
