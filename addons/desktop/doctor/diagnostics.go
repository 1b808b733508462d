package doctor

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Diagnostics describes a client for a support request. The text contains no names, keys or addresses.
func Diagnostics(s control.Status, version string) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("sheaf", "%s, %s on %s/%s, %s", version, runtime.Version(), runtime.GOOS, runtime.GOARCH, terminal.Plural(runtime.NumCPU(), "processor"))
	line("state", "%s: %s", s.Code, redact(s.Text))
	line("cluster", "enrolled %t, %s known", s.Enrolled, terminal.Plural(len(s.Members), "coordinator"))
	line("results", "%d computed, %d failed, %d accepted", s.Computed, s.Failed, s.Accepted)
	line("tasks", "%d held", len(s.Tasks))
	if s.Rules.Unfelt != "" {
		line("unfelt", "%s", s.Rules.Unfelt)
	}
	line("projects", "%s", map[bool]string{true: "all", false: terminal.Plural(len(s.Rules.Projects), "name")}[s.Rules.All])
	for _, limit := range s.Rules.Settings {
		line("limit", "%s %s", limit.Name, redact(limit.Value))
	}
	return b.String()
}
