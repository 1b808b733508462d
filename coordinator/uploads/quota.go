package uploads

import (
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// An upload is kept for a day, even if it is never used. Untrusted clients therefore share a quota: half of the disk
// space that would be free without their recent uploads. The last quarter of the quota is reserved for accounts that
// have sent little, and no single network may take the last eighth. Each node counts its own uploads, in memory.

const (
	quotaPeriod  = 24 * time.Hour // an upload counts in the period in which it came, and in the next one
	modestPart   = 256            // an account has sent little up to this fraction of the quota
	blobOverhead = 8 << 10        // approximate disk space that a blob needs in addition to its bytes
)

// untrusted identifies a publisher that nobody has vouched for, or such an account's host that has no accepted result.
type untrusted struct {
	account task.Key     // zero if the sender is trusted
	network netip.Prefix // zero if unknown
	host    bool
}

func (s *Server) untrustedOf(v *state.State, r *http.Request, key task.Key) untrusted {
	_, h, host := v.HostByKey(key)
	if host {
		key = v.Account(h.Account).Key
	}
	if !v.Registry.Guest(key) || host && h.Paid() {
		return untrusted{}
	}
	return untrusted{account: key, network: s.Network(r), host: host}
}

// quota counts and limits the uploads of untrusted clients.
type quota struct {
	spare func() (int64, error) // Config.Spare
	now   func() time.Time

	mu      sync.Mutex
	ends    time.Time // end of the current period
	periods [2]*sent  // the current and the previous period
}

// sent counts the bytes of one period.
type sent struct {
	all      int64
	accounts map[task.Key]int64
	networks map[netip.Prefix]int64
}

func newSent() *sent {
	return &sent{accounts: map[task.Key]int64{}, networks: map[netip.Prefix]int64{}}
}

func (p *sent) add(by untrusted, bytes int64) {
	p.all += bytes
	addTo(p.accounts, by.account, bytes)
	if by.network.IsValid() {
		addTo(p.networks, by.network, bytes)
	}
}

// addTo adds n to a counter and deletes it at zero, so that failed uploads use no memory.
func addTo[K comparable](counts map[K]int64, key K, n int64) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}

func newQuota(spare func() (int64, error), now func() time.Time) *quota {
	return &quota{spare: spare, now: now, ends: now().Add(quotaPeriod), periods: [2]*sent{newSent(), newSent()}}
}

// take reserves quota for an upload, or rejects it. The caller must call settle with the number of bytes that were kept.
func (r *quota) take(by untrusted, size int64) (settle func(kept int64), err error) {
	if by == (untrusted{}) || r.spare == nil {
		return func(int64) {}, nil
	}
	spare, err := r.spare()
	if err != nil {
		return nil, err
	}
	if size > spare { // vouching would not help
		return nil, protocol.Refuse(protocol.CodeNoSpace, "the upload is %s, but the coordinator has only %s of unreserved disk space; ask its operator to free up space",
			quantity.BytesText(uint64(size)), quantity.BytesText(uint64(max(spare, 0))))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for now := r.now(); !now.Before(r.ends); r.ends = r.ends.Add(quotaPeriod) {
		r.periods = [2]*sent{newSent(), r.periods[0]}
	}
	if left := r.left(by, size, spare); size > left {
		return nil, by.refusal(size, left)
	}
	period := r.periods[0]
	period.add(by, size+blobOverhead)
	return func(kept int64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		period.add(by, kept-size-blobOverhead)
	}, nil
}

// spend runs store within the quota. The upload counts only if store succeeds.
func (r *quota) spend(by untrusted, size int64, store func() error) error {
	settle, err := r.take(by, size)
	if err != nil {
		return err
	}
	if err := store(); err != nil {
		settle(0)
		return err
	}
	settle(size + blobOverhead)
	return nil
}

// allows returns the error that take would return now, without reserving anything.
func (r *quota) allows(by untrusted, size int64) error {
	if size == 0 { // the upload is complete
		return nil
	}
	settle, err := r.take(by, size)
	if err == nil {
		settle(0)
	}
	return err
}

// left returns how many bytes of the quota are available to an upload of the given size.
func (r *quota) left(by untrusted, size, spare int64) int64 {
	var all, account, network int64
	for _, p := range r.periods {
		all, account, network = all+p.all, account+p.accounts[by.account], network+p.networks[by.network]
	}
	total := (spare + all) / 2
	left := min(total-all, total/8*7-network)
	if account+size > total/modestPart {
		left = min(left, total/4*3-all)
	}
	return max(left-blobOverhead, -1) // not even for an empty blob
}

func (by untrusted) refusal(size, left int64) error {
	has, room := quantity.BytesText(uint64(size)), quantity.BytesText(uint64(max(left, 0)))
	if by.host { // the host keeps its result, and retries
		return protocol.Refuse(protocol.CodeNoSpace, "the output is %s, but only %s is left in the quota for machines without an accepted result; it will be sent later", has, room)
	}
	return protocol.Refuse(protocol.CodeTooLarge, "the upload is %s, but only %s is left in the guest quota; ask the operator to vouch for your account (sheaf vouch)", has, room)
}
