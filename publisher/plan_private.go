package publisher

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Protect prepares a plan for a cluster. The job becomes private, unless it is Public or continues a sweep, whose privacy
// it has already. Local runs do without this, so their specifications have no random salt.
func (p *Plan) Protect() {
	if p.Spec.Continues.IsZero() && !p.Public {
		p.Spec.Private = cmp.Or(p.Spec.Private, &task.Privacy{})
	}
	if p.Spec.Private != nil {
		hideApps(p.Versions)
	}
}

// Protect is Plan.Protect for every step.
func (p *ChainPlan) Protect() error {
	for i, step := range p.steps {
		step.Protect()
		p.Chain.Steps[i].Job.Private = step.Spec.Private
	}
	if p.Chain.Privacy() != nil {
		hideApps(p.Versions)
	}
	if p.single {
		return nil
	}
	return p.Chain.Validate()
}

// Salt gives a private job its random salt, unless it has one.
func Salt(spec *task.JobSpec) {
	if p := spec.Private; p != nil && p.Salt.IsZero() {
		spec.Private = new(*p)
		_, _ = rand.Read(spec.Private.Salt[:]) // it never fails
	}
}

// privateApp names the programs of private jobs, since the public log lists all apps, and their files' names may be telling.
const privateApp = "private"

func hideApps(versions []Version) {
	for i := range versions {
		if v := &versions[i]; v.App != pythonApp && v.App != llamaApp && v.App != environmentApp {
			v.App = privateApp
		}
	}
}

// Consent returns an error if submitting the plan would publish a private package or model without the user's permission. If
// ask is not nil, it is called for each such package, and gives that permission by returning nil.
// It also refuses a plan that repeats a fetched job.
func (p *Plan) Consent(ask func(software.Package) error) error {
	if p.fetched {
		return errRepeatFile
	}
	var names, origins []string
	for _, private := range slices.Concat(cmp.Or(p.Environment, &software.Environment{}).Packages, p.Models) {
		switch {
		case private.Private == "" || isListed(private, p.publish):
		case ask == nil:
			names, origins = append(names, private.Name), append(origins, private.Name+" (from "+private.Private+")")
		default:
			if err := ask(private); err != nil {
				return err
			}
			p.publish = append(p.publish, private.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return CodeUsage.Errorf("volunteers download a job's environment and inputs, and this job has %s. To allow that, add --publish %s, or publish: [%s] in a job file",
		strings.Join(origins, ", "), strings.Join(names, ","), strings.Join(names, ", "))
}

// isListed reports whether a package has one of some names, however they are spelled.
func isListed(p software.Package, names []string) bool {
	dashes := strings.NewReplacer("_", "-", ".", "-")
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(dashes.Replace(p.Name), dashes.Replace(name)) })
}

// Consent is Plan.Consent for every step. It asks about each package once.
func (p *ChainPlan) Consent(ask func(software.Package) error) error {
	var allowed []string
	for _, step := range p.steps {
		step.publish = slices.Concat(step.publish, allowed)
		if err := step.Consent(ask); err != nil {
			return err
		}
		allowed = step.publish
	}
	return nil
}
