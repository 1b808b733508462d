package requests

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
)

// lender returns the cluster that has signed a host's referral, or nil if the host has none. Its addresses are dropped,
// since anybody can write a referral.
func (c *checker) lender(referral []byte) (*state.Referral, error) {
	if len(referral) == 0 {
		return nil, nil
	}
	list, err := publiclog.OpenPartners(referral)
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeInvalid, "the referral is invalid: %.300s; fetch the lender's partner list again", err.Error())
	}
	key, err := c.LogKey()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(list.Partners, func(p protocol.Partner) bool { return p.Cluster.Key == key }) {
		return nil, protocol.Refuse(protocol.CodeInvalid, "the referral does not list this cluster's key, %s; ask the lender's operator to add this cluster as a partner", key)
	}
	return &state.Referral{Key: list.Cluster.Key, Name: list.Cluster.Name}, nil
}
