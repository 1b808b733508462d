package tools

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/environments/index"
)

func TestMissingDLLIsNotBlamedOnTheRequirements(t *testing.T) {
	_, err := newBox(t, index.Settings{}).run(t.Context(), "cmd.exe", Command{Args: []string{"/c", "exit", "-1073741515"}})
	if !strings.Contains(fmt.Sprint(err), "Visual C++") {
		t.Errorf("got %v", err)
	}
}
