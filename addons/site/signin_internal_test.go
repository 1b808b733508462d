package site

import (
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestASignInCodeWorksOnceAndExpires(t *testing.T) {
	var c codes
	c.issued.Capacity = maxCodes
	c.issued.Put("a", code{task.Key{1}, 100}, 1)
	c.issued.Put("b", code{task.Key{2}, 100}, 1)
	for _, try := range []struct {
		text string
		now  task.Millis
		want bool
	}{{"A", 1, false}, {"a", 99, true}, {"a", 99, false}, {"b", 100, false}} {
		if account, ok := c.take(try.text, try.now); ok != try.want || ok && account != (task.Key{1}) {
			t.Errorf("%+v: got account %v, %t", try, account, ok)
		}
	}
}
