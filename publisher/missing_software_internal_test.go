package publisher

import (
	"runtime"
	"strings"
	"testing"
)

func TestNativeAdviceSuitsThisSystem(t *testing.T) {
	elsewhere := runtime.GOOS != "linux" || runtime.GOARCH != "amd64"
	for command, redirected := range map[string]bool{"job run": elsewhere, "task run": elsewhere, "job submit": false} {
		f := &JobFile{Path: commandLine, Dir: t.TempDir(), Program: "a.py", invocation: strings.Fields(command + " a.py")}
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
