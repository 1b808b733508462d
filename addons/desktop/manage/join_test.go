package manage_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/internal/remote"
)

func TestJoinFlagIsRefusedAfterLeaving(t *testing.T) {
	dir, here := t.TempDir(), machine.Here()
	left := settings.Usual(here)
	left.Left = true
	err := rules.Save(manage.RulesFile(dir), left, here)
	if err != nil {
		t.Fatal(err)
	}
	err = manage.CheckJoin(t.Context(), dir, remote.Config{URLs: []string{"http://127.0.0.1:1"}})
	if err == nil || !strings.Contains(err.Error(), "sheaf client join http://127.0.0.1:1") {
		t.Errorf("got %v, want the command that rejoins", err)
	}
}
