package publisher

import (
	"cmp"
	"slices"
	"strings"
)

// Consent returns an error if submitting the plan would publish a private package or model without the user's permission. If
// ask is not nil, it is called for each such package, and gives that permission by returning nil.
// It also refuses a plan that repeats a fetched job.
func (p *Plan) Consent(ask func(Package) error) error {
	if p.fetched {
		return errRepeatFile
	}
	var names, origins []string
	for _, private := range slices.Concat(cmp.Or(p.Environment, &Environment{}).Packages, p.Models) {
		switch {
		case private.Private == "" || slices.ContainsFunc(p.publish, private.isNamed):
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
	return CodeUsage.Errorf("anyone can download a job's environment and inputs, and this job has %s. To allow that, add --publish %s, or publish: [%s] in a job file",
		strings.Join(origins, ", "), strings.Join(names, ","), strings.Join(names, ", "))
}

func (p Package) isNamed(name string) bool {
	dashes := strings.NewReplacer("_", "-", ".", "-")
	return strings.EqualFold(dashes.Replace(p.Name), dashes.Replace(name))
}

// Consent is Plan.Consent for every step. It asks about each package once.
func (p *ChainPlan) Consent(ask func(Package) error) error {
	var allowed []string
	for _, step := range p.steps {
		step.publish = slices.Concat(step.publish, allowed)
		if err := step.Consent(ask); err != nil {
			return err
		}
		allowed = step.publish
		if step.unpacked != nil {
			step.unpacked.publish = allowed
		}
	}
	return nil
}
