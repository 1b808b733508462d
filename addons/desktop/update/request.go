package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Merge checks the key and the URL in given, and copies those that are set to w. It never replaces a trusted key.
func (u *Updater) Merge(w *Wishes, given Wishes) error {
	switch err := given.Validate(); {
	case err != nil:
		return err
	case given.Key == "":
	case u.Key != "" && u.Key != given.Key:
		return errors.New("this program has a different release key built in, and trusts only that key")
	case w.Key != "" && w.Key != given.Key:
		return fmt.Errorf("a different key is already trusted; if you are sure that the key has changed, remove the old one from %s first", filepath.Join(u.Dir, wishesName))
	default:
		w.Key = given.Key
	}
	w.From = cmp.Or(given.From, w.From)
	return nil
}

// requestTimeout limits how long a running client may take to download and test a version.
const requestTimeout = 30 * time.Minute

// absenceTimeout is how long a client may be missing, as during a restart, before it counts as stopped.
const absenceTimeout = 10 * time.Second

// Request asks the client that is running in dir to update itself, and waits for the outcome. w holds the owner's
// current preferences.
func Request(ctx context.Context, dir string, w Wishes) (r Record, err error) {
	w.Asked++
	if err := w.Save(dir); err != nil {
		return r, err
	}
	waiting, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for seen := time.Now(); pace.Sleep(waiting, 200*time.Millisecond); {
		if r, err = LoadRecord(dir); err != nil || r.Answered >= w.Asked {
			return r, err
		}
		switch absent := time.Since(seen); {
		case absent < time.Second:
		case supervise.Alive(waiting, dir):
			seen = time.Now()
		case absent > absenceTimeout:
			return r, errors.New("the client stopped before it finished updating. Run this command again, or start the client to let it continue")
		}
	}
	return r, cmp.Or(ctx.Err(), fmt.Errorf("the client did not respond within %s; check its log", requestTimeout))
}
