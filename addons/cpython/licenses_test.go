package cpython

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func TestLicensesTravelAsAProgram(t *testing.T) {
	for _, text := range []string{"", licensesSection, strings.Repeat("©", 200_000)} {
		module := WrapLicenses([]byte(text))
		_, err := wasm.Check(module, wasm.Rules{MaxBytes: 1 << 20, MaxPages: 1})
		if err != nil {
			t.Error(err)
		}
		got, err := UnwrapLicenses(module)
		if err != nil || string(got) != text {
			t.Errorf("got %.20q, %v; want %.20q", got, err, text)
		}
		_, err = UnwrapLicenses(module[:len(module)-1])
		if err == nil {
			t.Error("a truncated module was accepted")
		}
	}
}

func TestInstallAdviceNamesWhatIsMissing(t *testing.T) {
	t.Setenv("PATH", "")
	for installed, want := range map[software.Stack]string{
		software.Numpy: "python-data.wasm and python-science.wasm are", software.Data: "python-science.wasm is", software.Science: "",
	} {
		got, _, _ := strings.Cut(install(t, installed).InstallAdvice(software.Data), " not on this machine")
		if got != want {
			t.Errorf("with %v: got %q, want %q", installed, got, want)
		}
	}
}
