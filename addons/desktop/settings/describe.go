package settings

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// CardTerms is what an owner agrees to by turning the GPU on.
const CardTerms = "Models of several GB are downloaded and kept, and tasks may fill nine tenths of the GPU's memory. " +
	"Large models need a disk limit of 20 GiB (disk_mib=20480)."

// DescribeWhen says when a machine computes. It returns "" if there is nothing to mention.
func DescribeWhen(c *plan.Conditions) string {
	var words []string
	say := func(holds bool, format string, args ...any) {
		if holds {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	say(c.HeedUser && c.CoresInUse == 0, "not while the machine is in use")
	say(c.HeedUser && c.CoresInUse > 0, "%s at once while the machine is in use", terminal.Plural(c.CoresInUse, "task"))
	say(c.Battery == plan.OnlyMains, "not on battery")
	say(c.Battery > 0 && c.Battery < plan.OnlyMains, "on battery down to %d %%", c.Battery)
	say(c.Unmetered, "no transfers over metered networks")
	say(c.Volume > 0, "at most %d MiB a day over the network", c.Volume)
	say(c.Load == 0, "even while other programs need the CPU")
	say(c.Load > 0 && c.Load < plan.AllLoad, "not while other programs use more than %d %% of the CPU", c.Load)
	say(c.Heat > 0, "below %d °C", c.Heat)
	say(len(c.Programs) > 0, "not while %s is running", strings.Join(c.Programs, " or "))
	say(len(c.Hours) > 0, "only %s", plan.HoursText(c.Hours))
	say(c.Power.Below > 0, "only while carbon intensity is below %d g of CO2e per kWh", c.Power.Below)
	say(c.Power.Hours > 0, "only in the %d hours of each day with the cleanest power", c.Power.Hours)
	say(c.Power.Surplus > 0, "only with a solar surplus of more than %d W", c.Power.Surplus)
	return strings.Join(words, "; ")
}

// Describe says how much a machine computes, and when.
func Describe(r *plan.Rules) string {
	text := terminal.Plural(r.Cores, "task") + " at once"
	if when := DescribeWhen(&r.When); when != "" {
		text += "; " + when
	}
	return text
}
