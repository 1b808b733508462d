package join

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompareUnordered(t *testing.T) {
	for _, c := range []struct{ what, first, second, want string }{
		{"another order", "a,1\nb,2\n", "b,2\na,1\n", ""},
		{"close values", "x,y\n0.10,0.50\n0.10,0.51\n0.10,0.52\n", "x,y\n0.11,0.50\n0.10,0.51\n0.10,0.52\n", ""},
		{"columns in another order", "x,y\n1,\n,2\n", "y,x\n2,\n,1\n", ""},
		{"other cells in such columns", "x,y\n1,\n1,2\n", "y,x\n2,\n,1\n", `a.csv loses the line "1,2".`},
		{"no header", "a\nb\n", "b\nb\n", `a.csv loses the line "a".`},
		{"a new file", "", "a\n", `a.csv gains the line "a".`},
	} {
		first := Outputs{}
		if c.first != "" {
			first["a.csv"] = []byte(c.first)
		}
		got := ""
		if d := CompareUnordered(first, Outputs{"a.csv": []byte(c.second)}); d != nil {
			got = d.Text
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}

// Rounding sorts each line far from its partner. To pair them all would take minutes.
func TestPairingLinesIsBounded(t *testing.T) {
	var first, second strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&first, "0.5000000%d,%060d\n", i%2, i)
		fmt.Fprintf(&second, "0.5000000%d,%060d\n", 1-i%2, i)
	}
	run := Outputs{"a.txt": []byte(first.String())}
	if d := CompareUnordered(run, Outputs{"a.txt": []byte(second.String())}); d != nil {
		t.Errorf("got %q, want no difference", d.Text)
	}
	if CompareUnordered(run, Outputs{"a.txt": []byte(second.String() + "more\n")}) == nil {
		t.Error("an additional line went unnoticed")
	}
}
