package httpapi

import (
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// An upload stays for a day, whether anybody uses it or not. So strangers share a ration: half of the room that there
// would be without their uploads of that time. Its last quarter is kept for accounts that have sent little, and its last
// eighth for other networks than the one that took the rest. Each node counts what it was sent itself, in memory.

const (
	rationPeriod = 24 * time.Hour // an upload counts in the period in which it came, and in the next one
	modestPart   = 256            // an account has sent little up to this part of the ration
	eachUpload   = 8 << 10        // bytes that a blob takes of a disk beside its own, about
)

// stranger is a publisher for whom nobody has vouched, or a host of such an account without an accepted result.
type stranger struct {
	account task.Key     // zero: the uploader is none
	network netip.Prefix // the zero value says nothing
	host    bool
}

func (s *Server) strangerOf(v view, r *http.Request, key task.Key) stranger {
	_, h, host := v.HostByKey(key)
	if host {
		key = v.Account(h.Account).Key
	}
	if !v.Registry.Guest(key) || host && h.Paid() {
		return stranger{}
	}
	return stranger{account: key, network: s.networkOf(r), host: host}
}

// rations count what strangers upload.
type rations struct {
	spare func() (int64, error) // Config.Spare
	now   func() time.Time

	mu      sync.Mutex
	ends    time.Time // the present period
	periods [2]*sent  // the present one, and the one before
}

// sent are the bytes of one period.
type sent struct {
	all      int64
	accounts map[task.Key]int64
	networks map[netip.Prefix]int64
}

func newSent() *sent {
	return &sent{accounts: map[task.Key]int64{}, networks: map[netip.Prefix]int64{}}
}

func (p *sent) add(by stranger, bytes int64) {
	p.all += bytes
	addTo(p.accounts, by.account, bytes)
	if by.network.IsValid() {
		addTo(p.networks, by.network, bytes)
	}
}

// addTo keeps no zeroes: uploads that come to nothing take no memory.
func addTo[K comparable](counts map[K]int64, key K, n int64) {
	if counts[key] += n; counts[key] == 0 {
		delete(counts, key)
	}
}

func newRations(spare func() (int64, error), now func() time.Time) *rations {
	return &rations{spare: spare, now: now, ends: now().Add(rationPeriod), periods: [2]*sent{newSent(), newSent()}}
}

// take counts an upload before it comes, or refuses it. settle must be told how many bytes were kept.
func (r *rations) take(by stranger, size int64) (settle func(kept int64), err error) {
	if by == (stranger{}) || r.spare == nil {
		return func(int64) {}, nil
	}
	spare, err := r.spare()
	if err != nil {
		return nil, err
	}
	if size > spare { // nobody's vouching would help
		return nil, protocol.Refuse(protocol.CodeNoSpace, "an upload has %s, and the coordinator has room for only %s, since the rest is kept for other things; its operator has to make room",
			quantity.BytesText(uint64(size)), quantity.BytesText(uint64(max(spare, 0))))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for now := r.now(); !now.Before(r.ends); r.ends = r.ends.Add(rationPeriod) {
		r.periods = [2]*sent{newSent(), r.periods[0]}
	}
	if left := r.left(by, size, spare); size > left {
		return nil, by.refusal(size, left)
	}
	period := r.periods[0]
	period.add(by, size+eachUpload)
	return func(kept int64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		period.add(by, kept-size-eachUpload)
	}, nil
}

// spend counts an upload that store keeps whole, or not at all.
func (r *rations) spend(by stranger, size int64, store func() error) error {
	settle, err := r.take(by, size)
	if err != nil {
		return err
	}
	if err := store(); err != nil {
		settle(0)
		return err
	}
	settle(size + eachUpload)
	return nil
}

// allows refuses an upload that take would refuse now.
func (r *rations) allows(by stranger, size int64) error {
	if size == 0 { // all of it has come
		return nil
	}
	settle, err := r.take(by, size)
	if err == nil {
		settle(0)
	}
	return err
}

// left is how many bytes of the ration are there for an upload of some size.
func (r *rations) left(by stranger, size, spare int64) int64 {
	var all, account, network int64
	for _, p := range r.periods {
		all, account, network = all+p.all, account+p.accounts[by.account], network+p.networks[by.network]
	}
	ration := (spare + all) / 2
	left := min(ration-all, ration/8*7-network)
	if account+size > ration/modestPart {
		left = min(left, ration/4*3-all)
	}
	return max(left-eachUpload, -1) // not even for an empty blob
}

func (by stranger) refusal(size, left int64) error {
	has, room := quantity.BytesText(uint64(size)), quantity.BytesText(uint64(max(left, 0)))
	if by.host { // it keeps its result, and comes again
		return protocol.Refuse(protocol.CodeNoSpace, "an output has %s, and there is room for only %s from machines without an accepted result now; it is sent later", has, room)
	}
	return protocol.Refuse(protocol.CodeTooLarge, "an upload has %s, and there is room for only %s from guests now; ask the operator to vouch for your account (sheaf vouch)", has, room)
}
