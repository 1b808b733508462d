package main

import (
	"os"
	"os/exec"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/addons/gpu"
)

// hasLavapipe reports whether the environment makes Mesa's software GPU the only one, as need_vulkan does in .ci/common.sh.
func hasLavapipe() bool { return strings.Contains(os.Getenv("VK_DRIVER_FILES"), "lvp_icd") }

// lavapipe builds sheaf-gpu for a script, and lets it find that GPU.
func lavapipe(ts *testscript.TestScript, _ bool, _ []string) {
	helper := ts.MkAbs("sheaf-gpu")
	if out, err := exec.Command("go", "build", "-o", helper, "../sheaf-gpu").CombinedOutput(); err != nil {
		ts.Fatalf("building sheaf-gpu: %v: %s", err, out)
	}
	ts.Setenv(gpu.HelperVariable, helper)
	for _, name := range []string{"VK_DRIVER_FILES", "LD_LIBRARY_PATH"} {
		ts.Setenv(name, os.Getenv(name))
	}
}
