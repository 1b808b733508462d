package terminal

import (
	"strings"
	"testing"
)

func TestTablesAlignWideAndCombiningCharacters(t *testing.T) {
	var out strings.Builder
	a := Terminal{Stdout: &out}
	a.Table([]string{"NAME", "CORES"}, [][]string{{"東京大", "1"}, {"Sa\u0303o", "2"}})
	if want := "NAME    CORES\n東京大  1\nSa\u0303o     2\n"; out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
