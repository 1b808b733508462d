package gateway

import (
	"strings"
	"testing"
)

func FuzzWeakKey(f *testing.F) {
	f.Add("7_" + strings.Repeat("A", 86))
	f.Add("4294967296_" + strings.Repeat("_", 86))
	f.Fuzz(func(t *testing.T, text string) {
		key, ok := parseWeakKey(text)
		if !ok {
			return
		}
		again, ok := parseWeakKey(key.text())
		if !ok || again != key {
			t.Errorf("%q does not survive a round trip", text)
		}
	})
}
