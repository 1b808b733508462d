// Package wine lets a test skip what Wine cannot show. The same test still runs on real Windows.
package wine

import "testing"

// Lacks skips the test under Wine. The feature completes the sentence "Wine lacks …".
func Lacks(t testing.TB, feature string) {
	t.Helper()
	if Running() {
		t.Skip("Wine lacks " + feature)
	}
}
