package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

type storageCommand struct {
	operate.Flags
	Reclaim bool `help:"Delete unused files on all coordinators now, instead of after a day. Needs an admin key."`
}

func (c *storageCommand) Run(a *app) error {
	if c.Reclaim {
		return c.reclaim(a)
	}
	s, err := c.Reader(a)
	if err != nil {
		return err
	}
	var silent []error
	for i, url := range c.Server {
		ctx, cancel := context.WithTimeout(a.Context, c.Timeout)
		var v protocol.StorageView
		err := s.Remote.GetJSONAt(ctx, url, protocol.PathStorage, &v)
		cancel()
		if err != nil {
			silent = append(silent, err)
			continue
		}
		a.Print(v)
		if i > len(silent) {
			a.Say("")
		}
		sayStorage(a, &v)
	}
	return errors.Join(silent...)
}

func (c *storageCommand) reclaim(a *app) error {
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	nodes, err := s.Reclaim(a.Context, a.Say)
	for _, v := range nodes {
		a.Print(v)
		if v.Failed != "" {
			err = errors.Join(err, fmt.Errorf("coordinator %s did not finish: %s", v.Node, v.Failed))
		} else {
			a.Say("Coordinator %s freed %s.", v.Node, quantity.BytesText(v.Bytes))
		}
	}
	return err
}

func sayStorage(a *app, v *protocol.StorageView) {
	a.Say("Coordinator %s: %s free on its disk; below %s of free space, uploads are refused.", v.Node, quantity.BytesText(v.Free), quantity.BytesText(v.Reserve))
	if v.Bucket != "" {
		a.Say("Blobs are stored in the bucket %s; the figures below are for the local disk.", v.Bucket)
	}
	a.Say("Programs, inputs, sheaves: %s%s", blobsText(v.Public.Bytes, v.Public.Blobs), quotaText(v.Public.Quota, ""))
	a.Say("Outputs:                   %s%s", blobsText(v.Outputs.Bytes, v.Outputs.Blobs), quotaText(v.Outputs.Quota, " (half for small outputs, half for large ones)"))
	if v.Uploads.Blobs > 0 {
		a.Say("Unfinished uploads:        %s; --reclaim deletes those whose senders are gone", blobsText(v.Uploads.Bytes, v.Uploads.Blobs))
	}
	k := v.Scrub
	a.Say("Checked for damage:        %s, at %s a second; the routine scan has come across %d damaged, %d of them repaired", blobsText(k.Bytes, k.Blobs), quantity.BytesText(k.Pace), k.Damaged, k.Repaired)
	if len(v.Lost) > 0 {
		a.Say("Damaged or lost:           %s without a good copy; run 'sheaf operator repair'", terminal.Plural(len(v.Lost), "blob"))
	}
	for _, lost := range v.Lost {
		a.Say("    %s", lost)
	}
	a.Say("Deleted as unused:         %s", blobsText(v.Collect.Bytes, v.Collect.Blobs))
	if v.Bucket != "" {
		a.Say("    from the bucket, while this coordinator was the leader; %s set aside, and %s of unfinished uploads removed", blobsText(v.Collect.AsideBytes, v.Collect.Aside), terminal.Plural(v.Collect.Unfinished, "fragment"))
	}
	if v.Collect.Failed != "" {
		a.Say("    the latest attempt reported: %s", v.Collect.Failed)
	}
}

func blobsText(bytes, blobs int64) string {
	return quantity.BytesText(bytes) + " in " + terminal.Plural(blobs, "blob")
}

func quotaText(quota int64, scope string) string {
	if quota == 0 {
		return ""
	}
	return ", of a quota of " + quantity.BytesText(quota) + scope
}
