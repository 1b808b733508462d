package client

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ReadPartners downloads the cluster's signed partner list without verifying it, and reports where the cluster is. It
// sends nothing about this machine, and may be called from any goroutine between Open and Close.
func (a *Agent) ReadPartners(ctx context.Context) (signed []byte, network remote.Network, err error) {
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	signed, err = a.remote.ReadOptional(ctx, protocol.PathSignedPartners, protocol.MaxPartnerList)
	return signed, a.remote.Network(), err
}

// Refer makes the agent enrol as a machine that is lent by the cluster that signed the list, even if it has enrolled
// before. It may be called from any goroutine.
func (a *Agent) Refer(signed []byte) {
	a.referral.Store(&signed)
	a.nudge()
}

// offerReferral returns the referral for the next enrolment.
func (r *run) offerReferral() []byte {
	r.link.offered = r.referral.Load()
	if r.link.offered == nil {
		return nil
	}
	return *r.link.offered
}

// notePartners passes on the version of the cluster's partner list after the first reply, and whenever it changes.
func (r *run) notePartners(version uint32) {
	if last := r.link.partners; r.cfg.PartnersChanged != nil && (last == nil || *last != version) {
		r.link.partners = &version
		r.cfg.PartnersChanged(version)
	}
}

// checkDiskRoom keeps a partner from downloading for a task whose inputs exceed its part of the disk, or while its
// other tasks already fill that part.
func (r *run) checkDiskRoom(t *task.Task) error {
	rules, size := r.Rules(), uint64(0)
	keepsAll := t.Setup.HasWorkspace() || t.Limits.Tensors > 0
	for _, in := range t.Inputs {
		if in.Pieces.IsZero() || keepsAll {
			size += uint64(in.Length)
		}
	}
	if room := ImageRoom(&rules); keepsAll && size > room {
		r.learned.declined.Note(time.Now())
		return fmt.Errorf("inputs need %s of disk space, but this machine offers %s; to change that, raise disk_mib", quantity.BytesText(size), quantity.BytesText(room))
	}
	r.cache.mu.Lock()
	size = max(size, uint64(r.cache.size)) // only files in use can exceed the limit
	r.cache.mu.Unlock()
	if !rules.Lent || size <= rules.Room() {
		return nil
	}
	r.learned.declined.Note(time.Now())
	return fmt.Errorf("inputs need %s of disk space, but this machine lends %s", quantity.BytesText(size), quantity.BytesText(rules.Room()))
}

// Trim deletes the downloads and other bulky files of a closed agent that has no tasks. Its key and journal remain.
func Trim(dir string) (err error) {
	for _, name := range ownFolders {
		err = errors.Join(err, fsutil.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}
