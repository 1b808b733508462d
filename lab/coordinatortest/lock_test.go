package coordinatortest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestAnOldJobKeepsItsLockAndItsScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewAt(t, 1, 3)
		defer c.Stop()
		j := submitPinned(t, c, task.LockInput, "model.py")
		j.p.Do(protocol.PurposeCancel, protocol.Cancel{Job: j.id})
		later(t, c, 25*time.Hour)
		wantCopies(t, c, "the script", []byte("model.py"), 1, 0)
		wantCopies(t, c, "the lock", []byte(task.LockInput), 1, 0)
	})
}
