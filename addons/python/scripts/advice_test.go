package scripts

import (
	"runtime"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/software"
)

func TestNativeAdviceSuitsThisSystem(t *testing.T) {
	elsewhere := runtime.GOOS != "linux" || runtime.GOARCH != "amd64"
	for command, redirected := range map[string]bool{"job run": elsewhere, "task run": elsewhere, "job submit": false} {
		f := &Job{Job: software.Job{Path: software.CommandLine, Dir: t.TempDir(), Main: software.Program{Name: "a.py"}, Invocation: strings.Fields(command + " a.py")}}
		if advice := f.environmentRemedy(nil); strings.HasSuffix(advice, "sheaf "+command+" a.py --native") == redirected {
			t.Errorf("%s: %s", command, advice)
		}
		for _, advice := range []string{f.environmentRemedy(nil), f.nativeRemedy()} {
			if strings.Contains(advice, "cannot run") != redirected || !strings.Contains(advice, "--native") {
				t.Errorf("%s: %s", command, advice)
			}
		}
	}
}
