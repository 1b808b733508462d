package requests

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

func (c *checker) changePartners(p *protocol.ChangePartners) (state.Command, error) {
	if p.Add != nil {
		if err := p.Add.Cluster.Check(); err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "partner: %v", err)
		}
	}
	return &state.ChangePartners{Request: c.q, Remove: p.Remove, Add: p.Add}, c.raiseVersion()
}

func (c *checker) setClosing(p *protocol.SetClosing) (state.Command, error) {
	if err := p.Closing.Check(); err != nil {
		return nil, protocol.Refuse(protocol.CodeInvalid, "%v", err)
	}
	return &state.SetClosing{Request: c.q, Closing: p.Closing}, c.raiseVersion()
}
