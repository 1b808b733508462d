package doctor

import (
	"os"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client/manage"
	"github.com/sheafgrid/sheaf/client/plan"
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
