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

// sayRequests lists the projects whose native programs wait for consent, or cannot run despite it.
func sayRequests(a *app, projects []control.Project) {
	waiting := slices.DeleteFunc(slices.Clone(projects), func(p control.Project) bool {
		return !p.AwaitsConsent() && (!p.Native || p.Obstacle() == "")
	})
	if len(waiting) > 0 {
		a.Say("")
	}
	risk := ""
	for _, p := range firstN(waiting, maxRequests) {
		if p.Obstacle() != "" {
			a.Say("Project %s has native programs, but this machine cannot run them: %s.", control.Unpinned(p.Name), p.Obstacle())
			continue
		}
		a.Say("Project %s asks to run native programs. To agree: sheaf client allow %[1]s --native", control.Unpinned(p.Name))
		risk = control.NativeRisk
	}
	if len(waiting) > maxRequests {
		a.Say("To see all %d requests: sheaf client open", len(waiting))
	}
	sayKnown(a, risk)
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
