package steer

import (
	"errors"
	"strings"
	"testing"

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
