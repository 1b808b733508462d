package steer

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestNativeObstacles(t *testing.T) {
	p := &Probes{Native: func() error { return nil }, Image: func() error { return errors.New("mounting failed") }}
	here := task.Class{Platform: task.PlatformOf(task.MeterLinuxAMD64), CPU: "amd64-v2 GenuineIntel"}
	for meter, want := range map[uint16]string{
		task.MeterLinuxAMD64:  "",
		task.MeterLinuxARM64:  "Linux on arm64",
		task.MeterImageAMD64:  "mounting failed",
		task.MeterPinnedAMD64: "AVX2",
		0x1ff:                 "newer version",
	} {
		if got := p.obstacle(here, meter); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("meter %#x: got %q, want %q", meter, got, want)
		}
	}
}

func TestDenyingOneOfAllRunsNoProbe(t *testing.T) {
	inCommons(t, func(w *commons, home, _ *hub) {
		home.stubs = map[string]http.HandlerFunc{protocol.PathProjects: func(out http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(out).Encode([]protocol.ProjectView{{Name: "a", NativeMeter: task.MeterLinuxAMD64}, {Name: "b"}})
		}}
		v, probed := w.volunteer(home, 1), false
		v.Probes = &Probes{Native: func() error {
			probed = true
			return errors.New("no namespaces")
		}}
		v.do(control.Change{AllowNative: []string{"unlisted"}})
		v.do(control.Change{Deny: []string{"b"}})
		if allowed := v.Current().Allow; probed || !slices.Equal(allowed, []string{"a", "unlisted"}) {
			w.Errorf("probed: %t, allowed: %v", probed, allowed)
		}
		projects, err := v.Projects(w.Context())
		if err != nil || projects[0].Obstacle() == "" {
			w.Errorf("the next list lacks the obstacle: %+v, %v", projects, err)
		}
	})
}
