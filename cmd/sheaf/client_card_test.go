package main

import (
	"os/exec"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/lab/gputest"
)

// lavapipe builds sheaf-gpu for a script, and makes Mesa's software GPU the only GPU that the script can see.
func lavapipe(ts *testscript.TestScript, _ bool, _ []string) {
	helper := ts.MkAbs("sheaf-gpu")
	if out, err := exec.Command("go", "build", "-o", helper, "../sheaf-gpu").CombinedOutput(); err != nil {
		ts.Fatalf("building sheaf-gpu: %v: %s", err, out)
	}
	ts.Setenv(gpu.HelperVariable, helper)
	ts.Setenv("VK_ICD_FILENAMES", gputest.LavapipeFile())
	ts.Setenv("CUDA_VISIBLE_DEVICES", "-1")
}
