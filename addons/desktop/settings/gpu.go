package settings

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// cardFields are the settings of CardRules.
var cardFields = []field{
	{
		"gpu", "yes or no: whether tasks may multiply matrices on the GPU; always: even when that is slower",
		func(r *plan.Rules) string {
			if r.When.Card.Always {
				return "always"
			}
			return yesOrNo(r.When.Card.Allowed)
		},
		func(r *plan.Rules, v string) error {
			yes, known := quantity.Yes(v)
			always := strings.EqualFold(v, "always")
			if !known && !always {
				return errors.New("expected yes, no or always")
			}
			r.When.Card.Allowed, r.When.Card.Always = yes || always, always
			return nil
		},
	},
	choice("gpu_in_use", "yes or no: whether to use the GPU while the machine is in use", yesOrAny, func(r *plan.Rules) *bool { return &r.When.Card.InUse }),
	choice("gpu_on_battery", "yes or no: whether to use the GPU on battery", yesOrAny, func(r *plan.Rules) *bool { return &r.When.Card.OnBattery }),
	{
		"gpu_celsius", "GPU temperature at which tasks fall back to the CPU",
		func(r *plan.Rules) string {
			if r.When.Card.Heat == plan.AnyHeat {
				return anyValue
			}
			return strconv.Itoa(cmp.Or(r.When.Card.Heat, plan.UsualCardHeat))
		},
		func(r *plan.Rules, v string) error {
			heat := &r.When.Card.Heat
			switch err := whole(v, anyValue, "°C", heat); {
			case err != nil:
				return err
			case strings.EqualFold(quantity.Plain(v), anyValue):
				*heat = plan.AnyHeat
			case *heat <= 0:
				return errors.New("expected 30 to 120, or any")
			case *heat == plan.UsualCardHeat:
				*heat = 0
			}
			return nil
		},
	},
}

func choice(name, about string, parse func(string) (yes, known bool), of func(r *plan.Rules) *bool) field {
	return field{name, about, func(r *plan.Rules) string { return yesOrNo(*of(r)) }, func(r *plan.Rules, v string) error {
		yes, known := parse(v)
		if !known {
			return errors.New("expected yes or no")
		}
		*of(r) = yes
		return nil
	}}
}

func yesOrNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}
