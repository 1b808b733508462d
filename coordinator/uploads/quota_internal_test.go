package uploads

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// rationedDisk has a terabyte, and keeps what the quota lets in.
type rationedDisk struct {
	*quota
	now  time.Time
	used int64
}

const terabyte = 1 << 40

func newRationedDisk() *rationedDisk {
	d := &rationedDisk{}
	d.quota = newQuota(func() (int64, error) { return terabyte - d.used, nil }, func() time.Time { return d.now })
	return d
}

func (d *rationedDisk) upload(by untrusted, size int64) error {
	return d.spend(by, size, func() error { d.used += size; return nil })
}

// flood has so many accounts upload all that they can.
func (d *rationedDisk) flood(accounts int, network netip.Prefix) {
	for i := range accounts {
		for size := int64(1 << 30); size > 0; {
			if d.upload(untrusted{account: task.Key{1, byte(i), byte(i >> 8)}, network: network}, size) != nil {
				size /= 32
			}
		}
	}
}

func TestACopyCountsAgainstItsNetwork(t *testing.T) {
	d, here := newRationedDisk(), netip.MustParsePrefix("192.0.2.0/24")
	d.flood(300, here)
	s := New(Config{Node: emptyNode{}, Network: func(*http.Request) netip.Prefix { return here }})
	s.quota = d.quota
	if err := s.PutFor(t.Context(), &http.Request{}, task.Key{2}, false, task.Digest{}, 1<<30, nil); !protocol.HasCode(err, protocol.CodeTooLarge) {
		t.Errorf("a copy for a network that has used up its quota gives %v", err)
	}
}

// emptyNode has the state of a new cluster, where every account is a guest.
type emptyNode struct{ Node }

func (emptyNode) View(fn func(*state.State)) { fn(state.New()) }

func TestStrangersShareARation(t *testing.T) {
	here, there := netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24")
	for name, c := range map[string]struct {
		accounts int
		from     netip.Prefix
		admitted []netip.Prefix // newcomers with 1 GiB, afterwards
	}{
		"ten leave room for newcomers":          {10, here, []netip.Prefix{here, there}},
		"a thousand leave it to other networks": {1000, here, []netip.Prefix{there}},
		"a thousand from anywhere leave none":   {1000, netip.Prefix{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := newRationedDisk()
			if d.flood(c.accounts, c.from); d.used > terabyte/2 {
				t.Errorf("they took %d %% of the disk", d.used*100/terabyte)
			}
			for i, network := range []netip.Prefix{here, there} {
				if err := d.upload(untrusted{account: task.Key{2, byte(i)}, network: network}, 1<<30); (err == nil) != slices.Contains(c.admitted, network) {
					t.Errorf("a newcomer from %v: %v", network, err)
				}
			}
			if err := d.upload(untrusted{}, terabyte/4); err != nil {
				t.Errorf("who is no stranger: %v", err)
			}
		})
	}
}

func TestARationComesBack(t *testing.T) {
	d := newRationedDisk()
	guest, host := untrusted{account: task.Key{1}}, untrusted{account: task.Key{2}, host: true}
	for range 10 {
		broke := errors.New("the connection broke")
		if err := errors.Join(d.allows(guest, terabyte/4), d.spend(guest, terabyte/4, func() error { return broke })); err.Error() != broke.Error() {
			t.Fatalf("after uploads that came to nothing: %v", err)
		}
	}
	if err := d.upload(guest, terabyte/4); err != nil {
		t.Fatal(err)
	}
	d.now = d.now.Add(47 * time.Hour)
	if err := d.upload(guest, terabyte/4); err == nil || protocol.AsError(err).Temporary() || !strings.Contains(err.Error(), "sheaf vouch") {
		t.Errorf("a publisher is told: %v", err)
	}
	if err := d.upload(host, terabyte/4); err == nil || !protocol.AsError(err).Temporary() {
		t.Errorf("a host, which is to keep its result, is told: %v", err)
	}
	d.now = d.now.Add(time.Hour)
	if err := d.upload(guest, terabyte/4); err != nil {
		t.Errorf("after two days: %v", err)
	}
}

// Beginnings of uploads count for no quota, so nothing else would refuse them.
func TestAStrangerCannotAnnounceMoreThanThereIsRoomFor(t *testing.T) {
	d := newRationedDisk()
	if _, err := d.take(untrusted{account: task.Key{1}}, terabyte+1); !protocol.HasCode(err, protocol.CodeNoSpace) {
		t.Errorf("he is told: %v", err)
	}
	if err := d.upload(untrusted{account: task.Key{2}}, 100); err != nil {
		t.Errorf("a newcomer beside him: %v", err)
	}
}
