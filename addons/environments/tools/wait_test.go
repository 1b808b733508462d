package tools

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/environments/index"
)

func TestRetriesAreReported(t *testing.T) {
	var said []string
	box := newBox(t, index.Settings{})
	box.Progress = func(text string) { said = append(said, text) }
	_, err := box.Download(t.Context(), wheelAt(serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })))
	if !errors.Is(err, ErrNetwork) || strings.Count(fmt.Sprint(said), "a.whl") != downloadAttempts-1 {
		t.Errorf("got %v after %q", err, said)
	}
}

func TestSlowToolsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		box := &Box{Progress: func(text string) { said = append(said, text) }}
		ended := make(chan error)
		time.AfterFunc(5*time.Minute, func() { ended <- ErrLogin })
		err := box.await("uv", ended)
		if !errors.Is(err, ErrLogin) || len(said) != 2 || !strings.HasPrefix(said[1], "Still waiting for uv after 4") {
			t.Errorf("got %v after %q", err, said)
		}
	})
}

func TestTheMicromambaThatStallsIsAvoided(t *testing.T) {
	for version, want := range map[string]bool{"2.4.0": false, "2.5.0": true, "2.6.0": false, "2.6.2": false, "2.10.0": true, "": false} {
		if suitableMicromamba(parseVersion(version)) != want {
			t.Errorf("%q: want %v", version, want)
		}
	}
	for host, build := range micromambaBuilds {
		if !suitableMicromamba(parseVersion(build.path)) {
			t.Errorf("%s installs %s", host, build.path)
		}
	}
}
