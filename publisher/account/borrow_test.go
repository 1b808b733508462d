package account_test

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/publisher/account"
)

func TestASessionIsLentAgainOnlyAfterItsRelease(t *testing.T) {
	r, err := remote.Open(remote.Config{URLs: []string{"http://127.0.0.1:1"}, Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	a := account.New(r, nil)
	first, release := a.Borrow()
	if second, _ := a.Borrow(); second == first {
		t.Error("two borrowers share a session")
	}
	release()
	if third, _ := a.Borrow(); third != first {
		t.Error("a released session is not used again")
	}
}
