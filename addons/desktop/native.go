package desktop

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

const maxRequests = 5 // how many projects sayRequests names

// sayGranted confirms consent to native programs, and says how to withdraw it.
func sayGranted(a *app, names []string) {
	a.Say("Now allowed, including native programs: %s.", strings.Join(names, ", "))
	a.Say("%s", control.NativeRisk)
	a.Say("To withdraw this permission: sheaf client deny %s --native", strings.Join(names, " "))
}

// sayObstacles warns about consent that has no effect on this machine.
func sayObstacles(a *app, projects []control.Project) {
	for _, p := range projects {
		if p.Native && p.Obstacle() != "" {
			a.Say("You allow native programs from %s, but this machine cannot run them: %s.", withoutPins(p.Name), p.Obstacle())
		}
	}
}

// sayRequests lists the projects that are waiting for consent to native programs.
func sayRequests(a *app, projects []control.Project) {
	sayObstacles(a, projects)
	waiting := slices.DeleteFunc(slices.Clone(projects), func(p control.Project) bool { return !p.AwaitsConsent() })
	if len(waiting) == 0 {
		return
	}
	a.Say("")
	possible := false
	for _, p := range firstN(waiting, maxRequests) {
		if p.Obstacle() != "" {
			a.Say("Project %s asks to run native programs, but this machine cannot run them: %s.", withoutPins(p.Name), p.Obstacle())
			continue
		}
		a.Say("Project %s asks to run native programs. To agree: sheaf client allow %[1]s --native", withoutPins(p.Name))
		possible = true
	}
	if len(waiting) > maxRequests {
		a.Say("To see all %d requests: sheaf client open", len(waiting))
	}
	if possible {
		a.Say("%s", control.NativeRisk)
	}
}

// withoutPermissions removes --allow, --allow-native and --partners from a command line. A client that restarts itself
// must use the saved rules, because its owner may have withdrawn these permissions or granted others (V2).
func withoutPermissions(args []string) (kept []string) {
	for i := 0; i < len(args); i++ {
		flag, _, hasValue := strings.Cut(args[i], "=")
		if flag == "--partners" {
			continue
		}
		if flag != "--allow" && flag != "--allow-native" {
			kept = append(kept, args[i])
		} else if !hasValue {
			i++
		}
	}
	return kept
}
