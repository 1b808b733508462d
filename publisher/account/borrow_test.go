package account_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/publisher/account"
)

func TestASessionIsLentAgainOnlyAfterItsRelease(t *testing.T) {
	a := account.New(&remote.Remote{}, nil)
	first, release := a.Borrow()
	if second, _ := a.Borrow(); second == first {
		t.Error("two borrowers share a session")
	}
	release()
	if third, _ := a.Borrow(); third != first {
		t.Error("a released session is not used again")
	}
}
