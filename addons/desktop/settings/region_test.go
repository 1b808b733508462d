package settings_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// The region is one setting for coordinators and for clean power, until an owner says otherwise.
func TestPowerIsThatOfTheRegion(t *testing.T) {
	var r plan.Rules
	for _, c := range []struct{ name, value, region, power string }{
		{"region", "de", "DE", "DE"},
		{"region", "DE-BY", "DE-BY", "DE-BY"},
		{"power_region", "CAISO_NORTH", "DE-BY", "CAISO_NORTH"},
		{"region", "US", "US", "CAISO_NORTH"},
		{"region", "", "", "CAISO_NORTH"},
		{"power_region", "", "", ""},
		{"power_region", "GB", "", "GB"},
	} {
		if err := settings.Set(&r, c.name, c.value); err != nil || string(r.Region) != c.region || r.When.Power.Region != c.power {
			t.Errorf("%s=%s: region %q, power %q, %v; want %q and %q", c.name, c.value, r.Region, r.When.Power.Region, err, c.region, c.power)
		}
	}
	for _, odd := range []string{"Germany", "UK", "10.0.0.1", "DE-BY-MUC-1"} {
		if settings.Set(&r, "region", odd) == nil {
			t.Errorf("%s counts as a region", odd)
		}
	}
	if r.Region != "" {
		t.Errorf("a refused region was kept: %q", r.Region)
	}
}
