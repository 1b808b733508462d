package desktop_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/client/plan"
)

func TestTheVolunteerChoosesTheHub(t *testing.T) {
	for _, c := range []struct{ endpoint, offline, want string }{
		{"", "", "https://huggingface.co"},
		{"https://hub.test/", "0", "https://hub.test"},
		{"", "1", ""},
		{"https://hub.test", "True", ""},
	} {
		t.Setenv("HF_ENDPOINT", c.endpoint)
		t.Setenv("HF_HUB_OFFLINE", c.offline)
		if got := new(desktop.RunCommand).ClientConfig(plan.Rules{}).Hub; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
