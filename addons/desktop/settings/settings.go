// Package settings translates between plan.Rules and the names, values and presets that a machine's owner uses in
// commands, in the rules file and on the client's page. It does no I/O.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Setting is one limit or condition as people read and write it: in the rules' file, in commands and on the page.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	About string `json:"about"`
	List  bool   `json:"-"` // the value is a list, with commas between its elements
}

const anyValue = "any" // sets no limit

// field ties a setting to what it means.
type field struct {
	name, about string
	get         func(r *plan.Rules) string
	set         func(r *plan.Rules, value string) error
}

func limit(name, about, unit string, of func(r *plan.Rules) *int) field {
	return field{name, about, func(r *plan.Rules) string {
		if n := *of(r); n != 0 {
			return strconv.Itoa(n)
		}
		return anyValue
	}, func(r *plan.Rules, v string) error { return whole(v, anyValue, unit, of(r)) }}
}

var lists = []string{"unless_running", "hours"}

var fields = slices.Concat(taskFields, cardFields)

var taskFields = []field{
	{
		"cores", "cores that tasks may use at once",
		func(r *plan.Rules) string { return strconv.Itoa(r.Cores) },
		func(r *plan.Rules, v string) error { return whole(v, "", "", &r.Cores) },
	},
	{
		"cpu_percent", "percent of the time that a task runs; lower values keep fans quiet",
		func(r *plan.Rules) string { return strconv.Itoa(cmp.Or(r.Share, 100)) },
		func(r *plan.Rules, v string) error {
			if err := whole(v, "", "%", &r.Share); err != nil || r.Share < 1 {
				return errors.New("expected a whole number from 1 to 100")
			}
			if r.Share == 100 {
				r.Share = 0
			}
			return nil
		},
	},
	{
		"memory_mib", "memory that one task may use",
		func(r *plan.Rules) string { return strconv.FormatUint(r.Memory>>20, 10) },
		func(r *plan.Rules, v string) error { return mebibytes(v, 0, &r.Memory) },
	},
	{
		"disk_mib", "disk space for programs, inputs, checkpoints and results",
		func(r *plan.Rules) string { return strconv.FormatUint(r.Room()>>20, 10) },
		func(r *plan.Rules, v string) error {
			err := mebibytes(v, leastDisk, &r.Disk)
			if r.Disk == plan.DefaultDisk {
				r.Disk = 0
			}
			return err
		},
	},
	{
		"cores_in_use", "cores that they may use while the machine is in use",
		func(r *plan.Rules) string {
			if !r.When.HeedUser {
				return anyValue
			}
			return strconv.Itoa(r.When.CoresInUse)
		},
		func(r *plan.Rules, v string) error {
			r.When.HeedUser, r.When.CoresInUse = !strings.EqualFold(v, anyValue), 0
			if r.When.HeedUser && r.When.Grace == 0 {
				r.When.Grace = plan.UsualGrace // else it would never count as in use
			}
			return whole(v, anyValue, "", &r.When.CoresInUse)
		},
	},
	{
		"in_use_for", "how long the machine counts as in use after the last input or video",
		func(r *plan.Rules) string {
			text := strings.Replace(r.When.Grace.String(), "m0s", "m", 1) // 3m, not 3m0s
			if short, ok := strings.CutSuffix(text, "h0m"); ok {
				return short + "h"
			}
			return text
		},
		func(r *plan.Rules, v string) (err error) {
			if r.When.Grace, err = quantity.Duration(v); err != nil && !errors.As(err, new(quantity.Question)) {
				err = errors.New("expected a duration such as 3m")
			}
			return err
		},
	},
	{
		"on_battery", "yes, no, or the charge in percent below which tasks stop",
		func(r *plan.Rules) string {
			switch r.When.Battery {
			case 0:
				return "yes"
			case plan.OnlyMains:
				return "no"
			}
			return strconv.Itoa(r.When.Battery)
		},
		func(r *plan.Rules, v string) error {
			if yes, known := yesOrAny(v); known {
				r.When.Battery = plan.OnlyMains
				if yes {
					r.When.Battery = 0
				}
				return nil
			}
			if err := whole(v, "", "%", &r.When.Battery); err != nil || r.When.Battery < 1 || r.When.Battery > 100 {
				return errors.New("expected yes, no, or a percentage such as 50")
			}
			return nil
		},
	},
	choice("keep_awake", "yes or no: whether to prevent sleep while computing on mains power", quantity.Yes, func(r *plan.Rules) *bool { return &r.KeepAwake }),
	{
		"metered", "yes or no: whether to use metered networks",
		func(r *plan.Rules) string { return yesOrNo(!r.When.Unmetered) },
		func(r *plan.Rules, v string) error {
			yes, known := yesOrAny(v)
			if !known {
				return errors.New("expected yes or no")
			}
			r.When.Unmetered = !yes
			return nil
		},
	},
	limit("network_mib_per_day", "daily transfer limit; once reached, transfers and new work wait until tomorrow", "MiB", func(r *plan.Rules) *int { return &r.When.Volume }),
	limit("others_percent", "percent of the CPU that other programs may use before tasks pause; any: tasks never yield", "%", func(r *plan.Rules) *int { return &r.When.Load }),
	limit("celsius", "CPU temperature at which tasks pause", "°C", func(r *plan.Rules) *int { return &r.When.Heat }),
	{
		"unless_running", "programs that pause all tasks while they run, such as [blender]",
		func(r *plan.Rules) string { return strings.Join(r.When.Programs, ", ") },
		func(r *plan.Rules, v string) error { r.When.Programs = list(v); return nil },
	},
	{
		"hours", "when tasks may run, such as [mon-fri 19-7, sat-sun]; empty: always",
		func(r *plan.Rules) string { return plan.HoursText(r.When.Hours) },
		func(r *plan.Rules, v string) error {
			r.When.Hours = nil
			for _, text := range list(v) {
				h, err := ParseHours(text)
				if err != nil {
					return err
				}
				r.When.Hours = append(r.When.Hours, h)
			}
			return nil
		},
	},
	{
		"region", "this machine's country or subdivision, such as DE or DE-BY; visible to coordinators",
		func(r *plan.Rules) string { return string(r.Region) },
		func(r *plan.Rules, v string) error {
			region := task.Region(strings.ToUpper(v))
			if r.When.Power.Region == string(r.Region) {
				r.When.Power.Region = string(region) // until its owner names another place for power
			}
			r.Region = region
			return region.Check()
		},
	},
	{
		"cache", "URL of a cache in your network, which downloads try first",
		func(r *plan.Rules) string { return r.Cache },
		func(r *plan.Rules, v string) (err error) { r.Cache, err = cacheURL(v); return err },
	},
	{
		"power_region", "your country or grid zone for carbon intensity, if different from region",
		func(r *plan.Rules) string { return r.When.Power.Region },
		func(r *plan.Rules, v string) error { r.When.Power.Region = v; return carbon.CheckPlace(v) },
	},
	{
		"power_source", "source of carbon intensity data: gb, electricitymaps, watttime, or sdk with a file",
		func(r *plan.Rules) string { return r.When.Power.Source.String() },
		func(r *plan.Rules, v string) (err error) {
			r.When.Power.Source, err = carbon.ParseSource(v)
			return err
		},
	},
	limit("power_below", "grams of CO2e per kWh; tasks run only below this carbon intensity", "g", func(r *plan.Rules) *int { return &r.When.Power.Below }),
	limit("power_hours", "hours per day that tasks run; the hours with the cleanest power are used", "", func(r *plan.Rules) *int { return &r.When.Power.Hours }),
	{
		"solar_meter", "where to read your solar surplus in watts: a file, or http://… on your network, and a field name",
		func(r *plan.Rules) string { return r.When.Power.Meter },
		func(r *plan.Rules, v string) error {
			r.When.Power.Meter = strings.Join(strings.Fields(v), " ")
			return carbon.CheckAddress(v)
		},
	},
	limit("solar_watts", "solar surplus above which tasks start; they run until the surplus is gone", "W", func(r *plan.Rules) *int { return &r.When.Power.Surplus }),
}

// Names lists the settings.
func Names() (names []string) {
	for _, f := range fields {
		names = append(names, f.name)
	}
	return names
}

// Of returns every setting with its value in r.
func Of(r *plan.Rules) (all []Setting) {
	for _, f := range fields {
		all = append(all, Setting{f.name, f.get(r), f.about, slices.Contains(lists, f.name)})
	}
	return all
}

// Choose is like Set, but accepts only "any" for no limit. Set also accepts 0, which older rules files contain.
func Choose(r *plan.Rules, name, value string) error {
	changed := *r
	if err := Set(&changed, name, value); err != nil {
		return err
	}
	for _, f := range fields {
		if f.name == name && f.get(&changed) == anyValue && !strings.EqualFold(quantity.Plain(value), anyValue) {
			return fmt.Errorf("%s: invalid value %.40q: expected 1 or more, or any for no limit", name, value)
		}
	}
	*r = changed
	return nil
}

// Set changes one setting. After an error, r is unchanged.
func Set(r *plan.Rules, name, value string) error {
	i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
	if i < 0 {
		return fmt.Errorf("unknown setting %.40q; the settings are %s", name, strings.Join(Names(), ", "))
	}
	changed := *r
	err := fields[i].set(&changed, strings.TrimSpace(value))
	if err == nil {
		err = changed.Validate()
	}
	if err != nil {
		return fmt.Errorf("%s: invalid value %.40q: %w", name, value, err)
	}
	*r = changed
	return nil
}

// cacheURL returns the normal form of a cache's address, or "" for a word that turns the cache off.
func cacheURL(value string) (string, error) {
	if on, known := quantity.Yes(value); known && !on || value == "" || strings.EqualFold(value, "none") {
		return "", nil
	}
	address, err := protocol.ParseAddress(value)
	if err != nil && !strings.Contains(value, "/") && strings.ContainsAny(value, ".:") {
		return "", errors.New("expected a URL; add http:// in front")
	}
	u, unparsed := url.Parse(address.Base)
	if err != nil || unparsed != nil {
		return "", errors.New("expected a URL such as http://cache.example.org:7740, or none")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return "", errors.New("expected a port from 1 to 65535")
	}
	return address.String(), nil
}

const leastDisk = 100 // the least room that makes sense, in MiB: a program and its inputs must fit

func mebibytes(value string, least int, to *uint64) error {
	mib := 0
	err := whole(value, "", "MiB", &mib)
	if err == nil && (mib < least || mib > 1<<22) {
		err = fmt.Errorf("expected %d to %d MiB", least, 1<<22)
	}
	*to = uint64(mib) << 20
	return err
}

// whole reads a whole number, perhaps with its unit. none, where it is not empty, stands for 0.
func whole(value, none, unit string, to *int) error {
	value = quantity.Plain(value)
	if none != "" && strings.EqualFold(value, none) {
		*to = 0
		return nil
	}
	n, err := quantity.Whole(strings.TrimSuffix(value, unit))
	if size, wrong := quantity.Bytes(value); err != nil && unit == "MiB" && (wrong == nil || errors.As(wrong, new(quantity.Question))) {
		n, err = new(big.Int).SetUint64(size>>20), wrong
	}
	switch {
	case errors.As(err, new(quantity.Question)):
		return err
	case (err != nil || !n.IsInt64()) && none != "":
		return fmt.Errorf("expected a whole number, or %s", none)
	case err != nil || !n.IsInt64():
		return errors.New("expected a whole number")
	}
	*to = int(n.Int64())
	return nil
}

func yesOrAny(value string) (yes, known bool) {
	if strings.EqualFold(value, anyValue) {
		return true, true
	}
	return quantity.Yes(value)
}

func list(value string) (words []string) {
	for w := range strings.SplitSeq(value, ",") {
		if w = strings.TrimSpace(w); w != "" && w != "none" {
			words = append(words, w)
		}
	}
	return words
}
