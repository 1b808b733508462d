package control

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// CodeSetup is the reason given by a client that is waiting for its owner to choose a cluster.
const CodeSetup plan.Code = "setup"

// CodeLeft is the reason given by a client whose owner has left every cluster.
const CodeLeft plan.Code = "no_cluster"

// Activity sums up a status in words that complete "Sheaf is".
func (s Status) Activity() string {
	switch {
	case s.Rules.Paused:
		return "paused"
	case s.Rules.Finishing:
		return "finishing"
	case s.Code == plan.CodeComputing:
		return "computing"
	case s.Active():
		return "between tasks"
	case s.Code == "", s.Code == plan.CodePreparing, s.Code == plan.CodeCalling && !s.Enrolled:
		return "getting ready"
	}
	return "idle"
}

// Remedy is what would make a waiting client compute. The zero value means that the owner can do nothing.
type Remedy struct {
	Goal    string // completes "To"
	Command string // follows "sheaf client"
	Page    string // where the client's page offers the same, unless it has a button or a form for that anyway
}

var remedies = map[plan.Code]Remedy{
	CodeSetup:          {"choose one in your browser", "open", ""},
	CodeLeft:           {"join one", "join URL --allow PROJECT", ""},
	plan.CodePaused:    {"resume", "resume", ""},
	plan.CodeFinishing: {"accept new tasks again", "resume", ""},
	plan.CodeNoProject: {"allow a project", "allow PROJECT", "/projects"},
	plan.CodeNoCores:   {"offer cores", "set cores=2", "/limits"},
	plan.CodeNoMemory:  {"offer memory", "set memory_mib=1024", "/limits"},
	plan.CodeInUse:     {"compute while the machine is in use", "set cores_in_use=1", "/limits#cores_in_use"},
	plan.CodeBattery:   {"compute on battery, too", "set on_battery=50", "/limits#on_battery"},
	plan.CodeVolume:    {"raise the daily limit", "set network_mib_per_day=1000, or any", "/limits#network_mib_per_day"},
	plan.CodeMetered:   {"allow metered networks", "set metered=yes", "/limits#metered"},
	plan.CodeLoad:      {"compute alongside other programs", "set others_percent=any", "/limits#others_percent"},
	plan.CodeCrowded:   {"compute alongside other programs", "set others_percent=any", "/limits#others_percent"},
	plan.CodeHeat:      {"raise the temperature limit", "set celsius=90, or any", "/limits#celsius"},
	plan.CodePrograms:  {"compute while it is running", "set unless_running=", "/limits#unless_running"},
	plan.CodeHours:     {"compute at any time", "set hours=", "/limits#hours"},
	plan.CodePower:     {"ignore carbon intensity", "set power_below=any power_hours=any", "/limits#power_below"},
	plan.CodeSun:       {"compute without a solar surplus", "set solar_watts=any", "/limits#solar_watts"},
	plan.CodeUnknown:   {"change the setting that needs it", "set", "/limits"},
}

// Remedy returns what would make the client compute.
func (s Status) Remedy() Remedy { return remedies[s.Code] }

// String returns the remedy as a sentence with a command, or "" for the zero value.
func (r Remedy) String() string {
	if r.Goal == "" {
		return ""
	}
	return "To " + r.Goal + ": sheaf client " + r.Command
}

// MistakeText describes an error in the rules file, or is empty.
func (s Status) MistakeText() string {
	if s.Mistake == "" {
		return ""
	}
	return "The rules file has an error, so the previous rules still apply: " + s.Mistake
}

// MissingText says that a setting keeps every task from running, or is empty.
func (r Rules) MissingText() string {
	if r.Missing == "" {
		return ""
	}
	return "No tasks can run, because a setting depends on something that this machine cannot detect: " + r.Missing + "."
}

// UnfeltText says which conditions the presets leave out, or is empty.
func (r Rules) UnfeltText() string {
	if r.Unfelt == "" {
		return ""
	}
	return "This machine cannot detect " + r.Unfelt + ", so the presets set no limit that depends on it."
}

// ResultsText counts the results since the client started.
func (s Status) ResultsText() string {
	return fmt.Sprintf("%d computed since startup, %d delivered", s.Computed, s.Accepted)
}

// Program names the task's project and program.
func (t Task) Program() string { return Unpinned(t.Project) + "/" + t.App }

// Progress says how long the task has run and has left, or why it is waiting.
func (t Task) Progress() string {
	switch {
	case !t.Runs || t.Compiling:
		return t.Text
	case t.Left == nil:
		return "running for " + SecondsText(t.Seconds)
	}
	return "running for " + SecondsText(t.Seconds) + ", " + SecondsText(*t.Left) + " left"
}

// Summary describes the project in one line.
func (p Project) Summary() string {
	if !p.Known {
		return cmp.Or(p.About, "the cluster does not have it yet")
	}
	return cmp.Or(JoinKnown(": ", p.Title, p.About), "no description")
}

// JoinKnown joins the parts that are not empty.
func JoinKnown(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

var fingerprint = lazyregexp.New(`/?#[^\s,;]*`)

// Unpinned removes the fingerprints from the names of clusters or projects. Commands accept the shortened names.
func Unpinned(names string) string {
	return strings.TrimSuffix(fingerprint.ReplaceAllString(names, ""), "/")
}

// Grouped formats a number with thousands separators. A negative number is shown as zero.
func Grouped(n int64) string { return quantity.Grouped(uint64(max(0, n))) }

// ProjectsText lists the allowed projects, including their permission to run native programs and their weights.
func (r Rules) ProjectsText() string {
	text := cmp.Or(strings.Join(r.Projects, ", "), "none")
	if r.All {
		text = "all"
	}
	if len(r.Denied) > 0 {
		text += "; denied: " + strings.Join(r.Denied, ", ")
	}
	if len(r.Native) > 0 {
		text += "; native programs from " + strings.Join(r.Native, ", ")
	}
	if len(r.Weights) > 0 {
		text += "; weights: " + WeightsText(r.Weights)
	}
	return Unpinned(text)
}

// WeightsText formats the weights of projects, as in "a 3, b 2, others 1".
func WeightsText(weights map[string]int) (text string) {
	for _, p := range slices.Sorted(maps.Keys(weights)) {
		text += fmt.Sprintf("%s %d, ", p, weights[p])
	}
	return text + "all others 1"
}

// SecondsText formats a duration from a status, rounded to whole seconds.
func SecondsText(seconds float64) string {
	return quantity.DurationText(time.Duration(seconds+0.5) * time.Second)
}

// Summary describes the GPU's activity in one line.
func (c *Card) Summary() string {
	if c.Name == "" {
		return c.Text
	}
	return fmt.Sprintf("%s; %s so far. %s", c.Describe(), terminal.Plural(c.Products, "product"), c.Text)
}
