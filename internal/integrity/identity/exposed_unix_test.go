//go:build unix

package identity

import (
	"io/fs"
	"testing"
)

func TestOnlyRootMayShareAKeyWithAGroup(t *testing.T) {
	for mode, want := range map[fs.FileMode]struct{ own, roots bool }{
		0o600: {false, false}, 0o440: {true, false}, 0o640: {true, false}, 0o660: {true, true}, 0o444: {true, true},
	} {
		if own, roots := tooOpen(mode, false), tooOpen(mode, true); own != want.own || roots != want.roots {
			t.Errorf("mode %04o: rejected as the user's own: %v, as root's: %v; want %+v", mode, own, roots, want)
		}
	}
}
