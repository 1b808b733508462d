package division

import (
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

func home(weight, wants int) Claim { return Claim{Weight: weight, Wants: wants} }

// partner has a share of each of the first claims, in percent.
func partner(wants int, shares ...int) Claim {
	c := Claim{Partner: true, Wants: wants}
	for i, share := range shares {
		c.Loans = append(c.Loans, Loan{Home: i, Percent: share})
	}
	return c
}

func TestPartnersDivideAHundredCores(t *testing.T) {
	const many = 200
	for name, c := range map[string]struct {
		claims []Claim
		want   []int
	}{
		"home first":                    {[]Claim{home(1, many), partner(many)}, []int{100, 0}},
		"idle time is split equally":    {[]Claim{home(1, 40), partner(many), partner(many)}, []int{40, 30, 30}},
		"a share":                       {[]Claim{home(1, many), partner(many, 20), partner(many)}, []int{80, 20, 0}},
		"a share and idle time":         {[]Claim{home(1, 0), partner(many, 20), partner(many)}, []int{0, 60, 40}},
		"an unused share stays at home": {[]Claim{home(1, many), home(1, many), partner(many, 20), partner(5, 60)}, []int{35, 50, 10, 5}},
		"shares from two homes":         {[]Claim{home(3, many), home(1, many), partner(many, 20, 40)}, []int{60, 15, 25}},
		"the other home is idle":        {[]Claim{home(1, many), home(3, 0), partner(many, 20)}, []int{80, 0, 20}},
		"other homes come before idle":  {[]Claim{home(1, 0), home(1, many), partner(many, 20), partner(many)}, []int{0, 90, 10, 0}},
		"home is gone":                  {[]Claim{partner(many)}, []int{100}},
	} {
		if got := Divide(100, c.claims); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestIdleTimeBuildsNoDebt(t *testing.T) {
	claims := []Claim{home(1, 0), partner(2, 80), partner(2)}
	claims[1].Runs = 1
	Pass(10*time.Hour, 1, claims)
	if slices.ContainsFunc(claims, func(c Claim) bool { return c.Owed != 0 }) {
		t.Errorf("after idle time: %+v", claims)
	}
	if got := Divide(1, claims); got[2] != 1 {
		t.Errorf("got %v, want the other partner to have its turn", got)
	}
	claims[0].Wants = 1
	if got := Divide(1, claims); got[0] != 1 {
		t.Errorf("got %v, want new work at home to start at once", got)
	}
}

func TestHomeKeepsAllItsMemory(t *testing.T) {
	want := plan.Shared{Others: 6, Due: 8 * core, AllMemory: true}
	if got := ShareOf([]Claim{home(1, 2), partner(16)}, 0, 2, 8, 8); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
