package clang

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// DefaultPlaces returns the usual locations of compilers, and the compiler that SHEAF_CLANG or WASI_SDK_PATH selects.
func DefaultPlaces() (Places, error) {
	p := Places{SDKs: []string{"/opt/wasi-sdk"}, Path: filepath.SplitList(os.Getenv("PATH"))}
	if runtime.GOOS == "linux" {
		p.System = "/usr"
	}
	clang, variable := os.Getenv("SHEAF_CLANG"), "SHEAF_CLANG"
	if sdk := os.Getenv("WASI_SDK_PATH"); clang == "" && sdk != "" {
		clang, variable = filepath.Join(sdk, "bin", "clang"), "WASI_SDK_PATH"
	}
	if clang == "" {
		return p, nil
	}
	clang, err := exec.LookPath(clang)
	if err == nil {
		p.Clang, err = filepath.Abs(clang)
	}
	if err != nil {
		return p, fmt.Errorf("%s does not point to a compiler: %w; fix or unset the variable", variable, err)
	}
	return p, nil
}
