package update_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
)

func TestRequestEndsWhenTheClientStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trial = time.Minute // the client does not answer meanwhile
		dir, began := t.TempDir(), time.Now()
		_, done := supervise.StandIn(t.Context(), dir)
		time.AfterFunc(trial, func() { done() })
		_, err := update.Request(t.Context(), dir, update.Wishes{})
		if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "the client stopped") || took < trial || took > trial+15*time.Second {
			t.Errorf("after %s: %v", took, err)
		}
	})
}
