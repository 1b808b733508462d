package machine

import (
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/client/plan"
)

func TestCardHeat(t *testing.T) {
	const (
		processor = "sys/class/hwmon/hwmon0/name k10temp\n sys/class/hwmon/hwmon0/temp1_input 50000\n"
		amd       = "sys/class/hwmon/hwmon1/name amdgpu\n sys/class/hwmon/hwmon1/temp1_input 61000\n sys/class/hwmon/hwmon1/temp2_input 88000\n"
		intel     = "sys/class/hwmon/hwmon2/name xe\n sys/class/hwmon/hwmon2/temp2_input 66000\n"
		driver    = "proc/driver/nvidia/version 550\n"
	)
	for name, c := range map[string]struct {
		files, nvidiaSays string
		want              int
	}{
		"no sensor":                      {"", "", 0},
		"part of the processor":          {processor, "", 50},
		"the chip, not its hottest spot": {processor + amd, "", 61},
		"the hottest of two":             {amd + intel, "", 66},
		"NVIDIA's":                       {processor + amd + driver, "44\n[N/A]\n72\n", 72},
		"NVIDIA's does not tell":         {processor + amd + driver, "", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &Machine{system: &linux{sys: tree(c.files), nvidia: nvidia{ask: func() string { return c.nvidiaSays }}}}
			when := plan.Conditions{Card: plan.CardRules{Allowed: true, InUse: true}}
			m.Feel(noon, &when)
			synctest.Wait()
			if got := m.Feel(noon.Add(lookEvery), &when).CardHeat; got != c.want {
				t.Errorf("%s: %d °C, want %d", name, got, c.want)
			}
		})
	}
}
