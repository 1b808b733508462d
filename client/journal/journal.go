// Package journal keeps on disk what a volunteer's machine must not forget: who it is to which cluster, the request
// that it sent and has no answer to, the attempts that it accepted, and the results that nobody acknowledged yet.
//
// It promises:
//   - What a method was given is on the disk when it returns nil, whole, and
//     stays so after kill -9 or a power cut.
//   - The request on its way is kept as the exact bytes that were sent, so that
//     they can be sent again under the same number (R2).
//   - A result, once recorded, is kept until it is acknowledged. It is replaced
//     only by Replace, and never while it is on its way.
//   - A journal that is damaged, was written by a newer version, belongs to
//     another key or cluster, or is in use, is refused with a message that names
//     it and says what to do. Nothing in it is skipped (R4).
//
// The file is a bbolt database, and in a browser a plain list; each value is a frame of package wire. Methods may be
// called from any goroutine. It starts no goroutine, and never touches another file.
package journal

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Why a journal cannot be opened or used. The error's text names the file.
var (
	ErrDamaged = errors.New("journal is damaged")
	ErrNewer   = errors.New("journal was written by a newer version")
	ErrInUse   = errors.New("journal is in use")
	ErrOther   = errors.New("journal belongs to another") // cluster, host or account, or to a referee
)

// What a caller did wrong. The journal is unchanged.
var (
	ErrOrder    = errors.New("request out of order")
	ErrUnknown  = errors.New("attempt is not in the journal")
	ErrFinished = errors.New("attempt already has a result")
)

const schema uint16 = 1 // the version of what is in the file; a program reads its own and refuses later ones

// Journal is an open journal.
type Journal struct {
	path string
	db   *database

	// Temporary gives up durability, so that a host that will never restart can sign off with a full disk. Once a change
	// fails, it and all later changes are skipped, and only Failure returns the error.
	Temporary bool
	failure   atomic.Pointer[error]
}

// Failure returns why a temporary journal has stopped recording, or nil.
func (j *Journal) Failure() error {
	if err := j.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (j *Journal) update(fn func(*transaction) error) error {
	if j.Failure() != nil {
		return nil
	}
	err := j.write(fn)
	if err != nil && j.Temporary {
		j.failure.Store(&err)
		return nil
	}
	return err
}

// layOut makes the buckets of an empty journal.
func layOut(tx *transaction) error {
	for _, name := range [][]byte{bucketMeta, bucketAttempts, bucketResults, bucketPublishers} {
		if _, err := tx.CreateBucket(name); err != nil {
			return err
		}
	}
	return schemaEntry.put(tx, schemaBytes{schema})
}

func checkSchema(tx *transaction) error {
	if tx.Bucket(bucketMeta) == nil {
		return fmt.Errorf("%w: not a Sheaf journal", ErrDamaged)
	}
	var s schemaBytes
	found, err := schemaEntry.get(tx, &s)
	switch {
	case err != nil:
		return err
	case !found || s.Version == 0:
		return fmt.Errorf("%w: it has no version", ErrDamaged)
	case s.Version > schema:
		return fmt.Errorf("%w (format %d, but this program supports %d); install that version", ErrNewer, s.Version, schema)
	}
	for _, name := range [][]byte{bucketAttempts, bucketResults, bucketPublishers} {
		if tx.Bucket(name) == nil {
			return fmt.Errorf("%w: the bucket %s is missing", ErrDamaged, name)
		}
	}
	return nil
}

func (j *Journal) named(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("journal %s: %w", j.path, err)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w; move the file aside to start with an empty journal: your keys are kept, and accepted tasks are reassigned to other machines", err)
	}
	return err
}

// OpenSession begins a new run of requests at 0, and gives up the one on its way. Its reports can be sent again.
func (j *Journal) OpenSession(id task.SessionID, opened task.Millis) error {
	return j.update(func(tx *transaction) error {
		return errors.Join(requestEntry.delete(tx), sessionEntry.put(tx, Session{ID: id, Opened: opened}))
	})
}

// Overtake gives up the request on its way, as OpenSession does, and skips the session's numbers up to last.
func (j *Journal) Overtake(last uint64) error {
	return j.update(func(tx *transaction) error {
		s, _, err := session(tx)
		if err != nil {
			return err
		}
		s.Last = last
		return errors.Join(requestEntry.delete(tx), sessionEntry.put(tx, s))
	})
}

// Sent records a request before it is sent. Its number must follow the last one, which must be answered (ErrOrder).
func (j *Journal) Sent(r Request) error {
	return j.update(func(tx *transaction) error {
		s, pending, err := session(tx)
		switch {
		case err != nil:
			return err
		case pending != nil:
			return fmt.Errorf("%w: request %d is still pending", ErrOrder, pending.Number)
		case s.Last+1 != r.Number:
			return fmt.Errorf("%w: request %d after %d", ErrOrder, r.Number, s.Last)
		}
		for _, id := range r.Reports {
			if resultEntry(id).raw(tx) == nil {
				return fmt.Errorf("request %d reports attempt %d: %w", r.Number, id, ErrUnknown)
			}
		}
		s.Last = r.Number
		return errors.Join(sessionEntry.put(tx, s), requestEntry.put(tx, r))
	})
}

func session(tx *transaction) (Session, *Request, error) {
	var s Session
	found, err := sessionEntry.get(tx, &s)
	if err != nil {
		return s, nil, err
	}
	if !found {
		return s, nil, fmt.Errorf("%w: no session was opened", ErrOrder)
	}
	var r Request
	found, err = requestEntry.get(tx, &r)
	if err != nil || !found {
		return s, nil, err
	}
	return s, &r, nil
}

// Answer is what the answer to a request changes. The zero Answer changes nothing, as a refusal does.
type Answer struct {
	Acknowledged []task.AttemptID // of the request's reports: their attempts are gone
	Accepted     []Held           // new attempts, without results
}

// Answered records that a request was answered, and what that changed. Attempts that are held already stay as they are.
func (j *Journal) Answered(number uint64, a Answer) error {
	return j.update(func(tx *transaction) error {
		_, pending, err := session(tx)
		if err != nil {
			return err
		}
		if pending == nil || pending.Number != number {
			return fmt.Errorf("%w: received a reply to request %d, which is not pending", ErrOrder, number)
		}
		for _, id := range a.Acknowledged {
			if !slices.Contains(pending.Reports, id) {
				return fmt.Errorf("%w: request %d did not report attempt %d", ErrOrder, number, id)
			}
			if err := remove(tx, id); err != nil {
				return err
			}
		}
		for _, h := range a.Accepted {
			e := heldEntry(h.Attempt.ID)
			if e.raw(tx) != nil {
				continue
			}
			if err := e.put(tx, heldBytes{h.Attempt, h.Deadline.UnixMilli()}); err != nil {
				return err
			}
		}
		return requestEntry.delete(tx)
	})
}

// Redate changes the deadlines of attempts, because the wall clock was set. It skips those that are not held.
func (j *Journal) Redate(deadlines map[task.AttemptID]time.Time) error {
	if len(deadlines) == 0 {
		return nil
	}
	return j.update(func(tx *transaction) error {
		for id, deadline := range deadlines {
			e := heldEntry(id)
			v := e.raw(tx)
			if v == nil {
				continue
			}
			h, err := decodeHeld(e.key, v)
			if err != nil {
				return err
			}
			if err := e.put(tx, heldBytes{h.Attempt, deadline.UnixMilli()}); err != nil {
				return err
			}
		}
		return nil
	})
}

func remove(tx *transaction, id task.AttemptID) error {
	return errors.Join(heldEntry(id).delete(tx), resultEntry(id).delete(tx))
}

// Finish records how an attempt ended. It refuses one that is not held (ErrUnknown) or has ended before (ErrFinished).
func (j *Journal) Finish(r Result) error {
	return j.update(func(tx *transaction) error {
		if resultEntry(r.Report.Attempt).raw(tx) != nil {
			return fmt.Errorf("attempt %d: %w", r.Report.Attempt, ErrFinished)
		}
		return record(tx, r)
	})
}

// Replace records another end, for a result that cannot be delivered. Its report must not be on its way (ErrOrder).
func (j *Journal) Replace(r Result) error {
	return j.update(func(tx *transaction) error {
		if err := notOnItsWay(tx, r.Report.Attempt); err != nil {
			return err
		}
		return record(tx, r)
	})
}

func record(tx *transaction, r Result) error {
	if heldEntry(r.Report.Attempt).raw(tx) == nil {
		return fmt.Errorf("attempt %d: %w", r.Report.Attempt, ErrUnknown)
	}
	return resultEntry(r.Report.Attempt).put(tx, r)
}

// Uploaded records that a result's outputs have arrived.
func (j *Journal) Uploaded(id task.AttemptID) error {
	return j.update(func(tx *transaction) error {
		var r Result
		found, err := resultEntry(id).get(tx, &r)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("result of attempt %d: %w", id, ErrUnknown)
		}
		r.Uploads = nil
		return record(tx, r)
	})
}

// Forget drops an attempt that is not needed, if it is held. Its report must not be on its way (ErrOrder).
func (j *Journal) Forget(id task.AttemptID) error {
	return j.update(func(tx *transaction) error {
		if err := notOnItsWay(tx, id); err != nil {
			return err
		}
		return remove(tx, id)
	})
}

func notOnItsWay(tx *transaction, id task.AttemptID) error {
	var r Request
	if _, err := requestEntry.get(tx, &r); err != nil {
		return err
	}
	if slices.Contains(r.Reports, id) {
		return fmt.Errorf("attempt %d is being reported by pending request %d: %w", id, r.Number, ErrOrder)
	}
	return nil
}
