package coordinatortest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/task"
)

func TestAnOldJobKeepsItsLockAndItsScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewLegacy(t, 1)
		defer c.Stop()
		j := submitPinned(t, c, task.LockInput, "model.py")
		j.join(intel, "1")
		j.join(amd, "1")
		work(t, c, j.id, j.hosts, nil)
		later(t, c, 25*time.Hour)
		wantCopies(t, c, "the script", []byte("model.py"), 1, 0)
		wantCopies(t, c, "the lock", []byte(task.LockInput), 1, 0)
	})
}
