package platform

import (
	"os"
	"os/exec"
	"testing"
)

func TestChildEndsWithItsParent(t *testing.T) {
	if os.Getenv("TETHER_PARENT") != "" {
		child := exec.Command("sh", "-c", "echo started; kill -9 $PPID; sleep 10 >&-; echo survived")
		child.Stdout = os.Stdout
		t.Fatal(RunTethered(child))
	}
	parent := exec.Command(os.Args[0], "-test.run", t.Name())
	parent.Env = append(os.Environ(), "TETHER_PARENT=1")
	output, err := parent.Output()
	if string(output) != "started\n" {
		t.Errorf("the child printed %q (%v)", output, err)
	}
}
