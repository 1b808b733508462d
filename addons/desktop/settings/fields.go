package settings

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// field is a setting of one set of rules: its current value, and how to change it.
type field struct {
	name, about, value string
	set                func(value string) error
}

func fieldsOf(r *plan.Rules) []field {
	when := &r.When
	power, card := &when.Power, &when.Card
	return []field{
		{"cores", "cores that tasks may use at once", strconv.Itoa(r.Cores), func(v string) error {
			return whole(v, "", "", &r.Cores)
		}},
		{"cpu_percent", "percent of the time that a task runs; lower values keep fans quiet", strconv.Itoa(cmp.Or(r.Share, 100)), func(v string) error {
			if err := whole(v, "", "%", &r.Share); err != nil || r.Share < 1 {
				return errors.New("expected a whole number from 1 to 100")
			}
			if r.Share == 100 {
				r.Share = 0
			}
			return nil
		}},
		size("memory_mib", "memory that one task may use", 0, 0, &r.Memory),
		size("disk_mib", "disk space for programs, inputs, checkpoints and results", leastDisk, plan.DefaultDisk, &r.Disk),
		coresInUse(when),
		inUseFor(when),
		onBattery(when),
		choice("keep_awake", "yes or no: whether to prevent sleep while computing on mains power", quantity.Yes, &r.KeepAwake),
		{"metered", "yes or no: whether to use metered networks", yesOrNo(!when.Unmetered), func(v string) error {
			metered, known := yesOrAny(v)
			if !known {
				return errYesOrNo
			}
			when.Unmetered = !metered
			return nil
		}},
		limit("network_mib_per_day", "daily transfer limit; once reached, transfers and new work wait until tomorrow", "MiB", &when.Volume),
		limit("others_percent", "percent of the CPU that other programs may use before tasks pause; any: tasks never yield", "%", &when.Load),
		limit("celsius", "CPU temperature at which tasks pause", "°C", &when.Heat),
		{"unless_running", "programs that pause all tasks while they run, such as [blender]", strings.Join(when.Programs, ", "), func(v string) error {
			when.Programs = list(v)
			return nil
		}},
		hours(when),
		{"region", "this machine's country or subdivision, such as DE or DE-BY; visible to coordinators", string(r.Region), func(v string) error {
			region := strings.ToUpper(v)
			if power.Region == string(r.Region) {
				power.Region = region // until the owner names another place for power
			}
			r.Region = task.Region(region)
			return r.Region.Check()
		}},
		{"cache", "URL of a cache in your network, which downloads try first", r.Cache, func(v string) (err error) {
			r.Cache, err = cacheURL(v)
			return err
		}},
		{"power_region", "your country or grid zone for carbon intensity, if different from region", power.Region, func(v string) error {
			power.Region = v
			return carbon.CheckPlace(v)
		}},
		{"power_source", "source of carbon intensity data: gb, electricitymaps, watttime, or sdk with a file", power.Source.String(), func(v string) (err error) {
			power.Source, err = carbon.ParseSource(v)
			return err
		}},
		limit("power_below", "grams of CO2e per kWh; tasks run only below this carbon intensity", "g", &power.Below),
		limit("power_hours", "hours per day that tasks run; the hours with the cleanest power are used", "", &power.Hours),
		{"solar_meter", "where to read your solar surplus in watts: a file, or http://… on your network, and a field name", power.Meter, func(v string) error {
			power.Meter = strings.Join(strings.Fields(v), " ")
			return carbon.CheckAddress(v)
		}},
		limit("solar_watts", "solar surplus above which tasks start; they run until the surplus is gone", "W", &power.Surplus),
		gpu(card),
		choice("gpu_in_use", "yes or no: whether to use the GPU while the machine is in use", yesOrAny, &card.InUse),
		choice("gpu_on_battery", "yes or no: whether to use the GPU on battery", yesOrAny, &card.OnBattery),
		gpuCelsius(&card.Heat),
	}
}

// limit is a number that is stored as 0 if there is no limit.
func limit(name, about, unit string, n *int) field {
	value := anyValue
	if *n != 0 {
		value = strconv.Itoa(*n)
	}
	return field{name, about, value, func(v string) error { return whole(v, anyValue, unit, n) }}
}

// size is given in MiB, and stored in bytes. Its usual value is stored as 0.
func size(name, about string, least int, usual uint64, bytes *uint64) field {
	return field{name, about, strconv.FormatUint(cmp.Or(*bytes, usual)>>20, 10), func(v string) error {
		mib := 0
		err := whole(v, "", "MiB", &mib)
		if err == nil && (mib < least || mib > 1<<22) {
			err = fmt.Errorf("expected %d to %d MiB", least, 1<<22)
		}
		*bytes = uint64(mib) << 20
		if *bytes == usual {
			*bytes = 0
		}
		return err
	}}
}

var errYesOrNo = errors.New("expected yes or no")

func choice(name, about string, parse func(string) (yes, known bool), on *bool) field {
	return field{name, about, yesOrNo(*on), func(v string) error {
		yes, known := parse(v)
		if !known {
			return errYesOrNo
		}
		*on = yes
		return nil
	}}
}

func yesOrNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func coresInUse(when *plan.Conditions) field {
	value := anyValue
	if when.HeedUser {
		value = strconv.Itoa(when.CoresInUse)
	}
	return field{"cores_in_use", "cores that they may use while the machine is in use", value, func(v string) error {
		when.HeedUser = !strings.EqualFold(v, anyValue)
		if when.HeedUser && when.Grace == 0 {
			when.Grace = plan.UsualGrace // or the machine would never count as in use
		}
		return whole(v, anyValue, "", &when.CoresInUse)
	}}
}

func inUseFor(when *plan.Conditions) field {
	value := strings.Replace(when.Grace.String(), "m0s", "m", 1) // 3m, not 3m0s
	return field{"in_use_for", "how long the machine counts as in use after the last input or video", strings.Replace(value, "h0m", "h", 1), func(v string) (err error) {
		when.Grace, err = quantity.Duration(v)
		if err != nil && !errors.As(err, new(quantity.Question)) {
			err = errors.New("expected a duration such as 3m")
		}
		return err
	}}
}

func onBattery(when *plan.Conditions) field {
	value := strconv.Itoa(when.Battery)
	if when.Battery == 0 || when.Battery == plan.OnlyMains {
		value = yesOrNo(when.Battery == 0)
	}
	return field{"on_battery", "yes, no, or the charge in percent below which tasks stop", value, func(v string) error {
		switch yes, known := yesOrAny(v); {
		case yes:
			when.Battery = 0
		case known:
			when.Battery = plan.OnlyMains
		default:
			err := whole(v, "", "%", &when.Battery)
			if err != nil || when.Battery < 1 || when.Battery > 100 {
				return errors.New("expected yes, no, or a percentage such as 50")
			}
		}
		return nil
	}}
}

func hours(when *plan.Conditions) field {
	return field{"hours", "when tasks may run, such as [mon-fri 19-7, sat-sun]; empty: always", plan.HoursText(when.Hours), func(v string) error {
		when.Hours = nil
		for _, text := range list(v) {
			h, err := ParseHours(text)
			if err != nil {
				return err
			}
			when.Hours = append(when.Hours, h)
		}
		return nil
	}}
}

func gpu(card *plan.CardRules) field {
	value := yesOrNo(card.Allowed)
	if card.Always {
		value = "always"
	}
	return field{"gpu", "yes or no: whether tasks may run models on the GPU; always: even on one that the CPU emulates", value, func(v string) error {
		yes, known := quantity.Yes(v)
		card.Always = strings.EqualFold(v, "always")
		card.Allowed = yes || card.Always
		if !known && !card.Always {
			return errors.New("expected yes, no or always")
		}
		return nil
	}}
}

func gpuCelsius(heat *int) field {
	value := strconv.Itoa(cmp.Or(*heat, plan.UsualCardHeat))
	if *heat == plan.AnyHeat {
		value = anyValue
	}
	return field{"gpu_celsius", "GPU temperature at which tasks leave the GPU", value, func(v string) error {
		err := whole(v, anyValue, "°C", heat)
		switch {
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
	}}
}
