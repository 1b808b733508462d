package sandbox

import (
	"os/exec"
	"testing"
)

// NeedNamespaces skips a test of native programs where the system gives no user
// namespaces, as some distributions and most containers do not.
func NeedNamespaces(t *testing.T) {
	t.Helper()
	text, err := exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "none", "/tmp").CombinedOutput()
	if err != nil {
		t.Skipf("this system gives no user namespaces: %v, %s", err, text)
	}
}
