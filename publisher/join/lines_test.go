package join

import (
	"slices"
	"testing"
)

func TestOnlyRoundingIsIgnored(t *testing.T) {
	for pair, same := range map[[2]string]bool{
		{"0.12", "0.13"}: true, {"1.2345678", "1.2345681"}: true, {"1.25e-08", "1.26e-08"}: true,
		{"1.2e-08", "5.1e-06"}: false, {"1e-08", "9e-03"}: false, {"0.000001", "0.000009"}: false, {"7", "8"}: false,
		{"1700001144.4", "1700002342.4"}: false, {"1700001144.400001", "1700001144.400003"}: true,
		{"123456790.0", "123456810.0"}: true, {"123456792.0", "123456808.0"}: true,
	} {
		if got := differences(pair[0], pair[1]) == nil; got != same {
			t.Errorf("%s and %s: same is %t, want %t", pair[0], pair[1], got, same)
		}
	}
}

func TestFieldsBehindARandomOneAreCompared(t *testing.T) {
	for runs, want := range map[[2]string][]bool{
		{"3fa,1,x", "b07,1,x"}:      {true, false, false},
		{"1,a word,x", "1,other,x"}: {false, true, true},
	} {
		isRandom := randomFields([][]string{{runs[0]}, {runs[1]}})
		if got := []bool{isRandom(0), isRandom(1), isRandom(2)}; !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", runs, got, want)
		}
	}
}
