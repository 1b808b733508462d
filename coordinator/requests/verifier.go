package requests

import (
	"runtime"
	"sync"

	"github.com/sheafgrid/sheaf/internal/signatures"
)

const batchSize = 16 // larger batches gain little, and one bad signature means checking the whole batch again

// verifier checks the signatures of concurrent requests in batches, which halves the cost. A caller that finds no
// batch in progress leads the next one. The zero value is ready to use.
type verifier struct {
	mu      sync.Mutex
	waiting []*question
	led     bool

	signatures signatures.Verifier // used only by the leading caller
}

type question struct {
	signed signatures.Signed
	valid  bool
	lead   bool          // the caller must lead the next batch
	done   chan struct{} // signals that valid or lead is set
}

func (v *verifier) verify(s signatures.Signed) bool {
	q := &question{signed: s, done: make(chan struct{}, 1)}
	if !v.join(q) {
		<-q.done
		if !q.lead {
			return q.valid
		}
	}
	v.round()
	return q.valid
}

func (v *verifier) join(q *question) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.waiting = append(v.waiting, q)
	lead := !v.led
	v.led = true
	return lead
}

// round verifies one batch, which starts with the caller's own signature, and passes the lead to the next waiting caller.
//
// Before verifying a lone signature it yields to other goroutines, which on a busy node add more requests. On an idle
// node this takes no time.
func (v *verifier) round() {
	v.mu.Lock()
	if len(v.waiting) == 1 {
		v.mu.Unlock()
		runtime.Gosched()
		v.mu.Lock()
	}
	n := min(len(v.waiting), batchSize)
	group := v.waiting[:n:n]
	v.waiting = v.waiting[n:]
	v.mu.Unlock()
	v.answer(group)
	for _, q := range group[1:] {
		q.done <- struct{}{}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.waiting) == 0 {
		v.waiting, v.led = nil, false
		return
	}
	v.waiting[0].lead = true
	v.waiting[0].done <- struct{}{}
}

func (v *verifier) answer(group []*question) {
	batch := make([]signatures.Signed, len(group))
	for i, q := range group {
		batch[i] = q.signed
	}
	all := v.signatures.All(batch)
	for _, q := range group {
		q.valid = all || len(group) > 1 && q.signed.Verify()
	}
}
