package doctor

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestProjectsOfASuccessorCountAsAllowed(t *testing.T) {
	d := Doctor{Dir: t.TempDir(), Warnings: func(plan.Rules, *plan.Machine) []string { return nil }}
	for projects, wantWrong := range map[string]bool{"[primes]": false, "[]": true} {
		file := "cores: 1\nweight: 0\nclusters:\n  - {url: 'https://next.example', id: " + strings.Repeat("c", 32) + ", weight: 1, projects: " + projects + "}\n"
		err := os.WriteFile(manage.RulesFile(d.Dir), []byte(file), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		f := d.checkRules()
		if strings.Contains(ReportText("1", []Finding{f}), "WRONG") != wantWrong {
			t.Errorf("with the projects %s: %+v", projects, f)
		}
	}
}

func TestMachineKeyIsTheSuccessors(t *testing.T) {
	d, next := Doctor{Dir: t.TempDir()}, task.ClusterID{1}
	for left, dir := range map[bool]string{false: d.Dir, true: filepath.Join(d.Dir, steer.Folder, next.String())} {
		key, _, err := identity.LoadOrCreate(manage.HostKeyFile(dir), identity.Host, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		f := d.checkMachineKey(&plan.Rules{Left: left, Clusters: []plan.Cluster{{ID: next}}})
		if want := identity.Name(protocol.PublicKey(key)); f.Text != want {
			t.Errorf("left=%t: got %+v, want %s", left, f, want)
		}
	}
}
