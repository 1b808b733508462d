package cli

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestMkdirAcceptsTheSystemsSeparator(t *testing.T) {
	f := SetupFlags{Mkdir: []string{filepath.Join("out", "logs")}}
	if err := f.CheckSetup(); err != nil || !slices.Equal(f.Dirs(), []string{"out/logs"}) {
		t.Errorf("got %q, %v", f.Dirs(), err)
	}
}
