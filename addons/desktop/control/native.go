package control

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/client/plan"
)

// NativeRisk summarizes what the owner accepts by allowing native programs.
const NativeRisk = "Native programs cannot see your files or use the network, but only the kernel isolates them, so allow them only for projects that you trust."

// NativeRequest says that a project has native programs, which run only with the owner's consent.
type NativeRequest struct {
	Jobs     int    `json:"jobs"`               // running jobs that use them
	Obstacle string `json:"obstacle,omitempty"` // why this machine could not run them even with consent
}

// AwaitsConsent reports whether the project has running jobs whose native programs the owner has not allowed.
func (p Project) AwaitsConsent() bool { return p.Request != nil && p.Request.Jobs > 0 && !p.Native }

// Obstacle returns why this machine cannot run the project's native programs, or "" if no reason is known.
func (p Project) Obstacle() string {
	if p.Request == nil {
		return ""
	}
	return p.Request.Obstacle
}

func allowNative(of *plan.Projects, project, said string) error {
	if project == All {
		return errors.New("native programs must be allowed per project; list the projects that you trust")
	}
	if !slices.Contains(of.Native, project) {
		of.Native = append(slices.Clip(of.Native), project)
	}
	return allow(of, project, said)
}

// denyNative rejects a project without consent, so that a misspelled name cannot look like a withdrawal.
func denyNative(of *plan.Projects, project, said string) error {
	if project != All && !slices.Contains(of.Native, project) {
		return fmt.Errorf("you have not allowed native programs from %s; to see what is allowed, run: sheaf client status", said)
	}
	of.Native = slices.DeleteFunc(slices.Clone(of.Native), func(other string) bool { return project == All || other == project })
	return nil
}
