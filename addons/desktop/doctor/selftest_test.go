package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestMain(m *testing.M) {
	if child := (sandbox.Extensions{Native: container.Runtime{}}).Child(os.Args[1:]); child != nil {
		os.Exit(child(os.Stdin, os.Stdout))
	}
	m.Run()
}

func childCommand(t *testing.T) []string {
	command, err := sandbox.ChildCommand()
	if err != nil {
		t.Fatal(err)
	}
	return command
}

// runSelfTest returns what the owner sees, and the report, which it checks for personal data.
func runSelfTest(t *testing.T, dir string, command []string) (screen, report string) {
	var findings []Finding
	err := Doctor{
		Dir: dir, Account: filepath.Join(dir, "account.key"), Command: command, SelfTest: true,
		Warnings: func(plan.Rules, *plan.Machine) []string { return nil },
		Report:   func(f Finding) { findings, screen = append(findings, f), screen+f.Text+"\n" },
	}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	report = ReportText("1.2.3", findings)
	t.Log(report)
	personal := regexp.MustCompile(`(?i)privé|nom\b|\\|/\w|\d+\.\d+\.\d+\.\d+|[\w-]{32}`)
	if found := personal.FindAllString(report, -1); found != nil {
		t.Errorf("the report contains %q", found)
	}
	return screen, report
}

func TestSelfTestPassesWithoutClient(t *testing.T) {
	t.Parallel()
	_, report := runSelfTest(t, filepath.Join(t.TempDir(), "missing"), childCommand(t))
	verdict := "blocked"
	if wine.Running() {
		verdict = "not blocked"
	}
	for _, want := range []string{"reading a file: " + verdict, "local port: " + verdict, "interpreter fine", "checkpoint", "pausing", "on battery"} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if strings.Contains(report, "WRONG") {
		t.Error("a test failed")
	}
}

func TestReportOfFailuresHasNoPersonalData(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "Nom Privé")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"rules.yaml", "account.key", "host.key"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("privé: 1"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	screen, report := runSelfTest(t, dir, []string{filepath.Join(dir, "sheaf.exe")})
	if !strings.Contains(screen, dir) || !strings.Contains(report, "starting the sandbox process") {
		t.Errorf("the cause is missing; the owner sees:\n%s", screen)
	}
	if strings.Contains(report, "fine   test") {
		t.Error("a test passed although no task can run")
	}
}

func TestReportDoesNotCallMissingFeaturesFine(t *testing.T) {
	report := ReportText("1.2.3", []Finding{passed("vulkan", "not available"), failed("rules", os.ErrNotExist, "")})
	if strings.Contains(report, "vulkan") || !strings.Contains(report, "rules       WRONG\n") {
		t.Error(report)
	}
}

func TestWrongResultIsNoticed(t *testing.T) {
	q := request("long")
	q.Limits.Memory /= 2 // changes the instruction count
	err := runKnown(t.Context(), sandbox.Runner{Command: childCommand(t), Eager: true}, q)
	if err == nil || !strings.Contains(err.Error(), "wrong instruction count or digest") {
		t.Errorf("got %v", err)
	}
}
