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
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// CodeSetup is the reason given by a client that is waiting for its owner to choose a cluster.
const CodeSetup plan.Code = "setup"

// CodeLeft is the reason given by a client whose owner has left every cluster.
const CodeLeft plan.Code = "no_cluster"

// Remedies tells the owner what would make a waiting client compute, for each reason to wait.
var Remedies = map[plan.Code]string{
	CodeSetup:          "To choose one in your browser: sheaf client open",
	CodeLeft:           "To join one: sheaf client join URL --allow PROJECT",
	plan.CodePaused:    "To resume: sheaf client resume",
	plan.CodeNoProject: "To allow a project: sheaf client allow PROJECT",
	plan.CodeNoCores:   "To offer cores: sheaf client set cores=2",
	plan.CodeNoMemory:  "To offer memory: sheaf client set memory_mib=1024",
	plan.CodeInUse:     "To compute while the machine is in use: sheaf client set cores_in_use=1",
	plan.CodeBattery:   "To compute on battery, too: sheaf client set on_battery=50",
	plan.CodeVolume:    "To raise the limit: sheaf client set network_mib_per_day=1000, or any",
	plan.CodeMetered:   "To allow metered networks: sheaf client set metered=yes",
	plan.CodeLoad:      "To compute alongside other programs: sheaf client set others_percent=any",
	plan.CodeCrowded:   "To compute alongside other programs: sheaf client set others_percent=any",
	plan.CodeHeat:      "To raise the temperature limit: sheaf client set celsius=90, or any",
	plan.CodePrograms:  "To compute while it is running: sheaf client set unless_running=",
	plan.CodeHours:     "To compute at any time: sheaf client set hours=",
	plan.CodePower:     "To ignore carbon intensity: sheaf client set power_below=any power_hours=any",
	plan.CodeSun:       "To compute without a solar surplus: sheaf client set solar_watts=any",
	plan.CodeUnknown:   "To see which setting needs it, and to change it: sheaf client set",
	plan.CodeFinishing: "To accept new tasks again: sheaf client resume",
}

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
	return text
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
	return fmt.Sprintf("%s, %s so far. %s", c.Name, terminal.Plural(c.Products, "product"), c.Text)
}
