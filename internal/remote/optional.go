package remote

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
)

// ReadOptional is like Read, for a route of an add-on, which a cluster may lack; the error then has protocol.CodeNotFound. It asks
// each coordinator only once, and a failure does not show in Trouble.
func (r *Remote) ReadOptional(ctx context.Context, path string, limit int64) (b []byte, err error) {
	_, err = r.askAll(ctx, new(round), r.order, func(ctx context.Context, at protocol.Address) error {
		ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
		defer cancel()
		resp, err := r.ask(ctx, at, http.MethodGet, path, nil, nil, nil, 0)
		if err != nil {
			return err
		}
		defer drain(resp.Body)
		switch resp.StatusCode {
		case http.StatusOK:
			b, err = readAll(at.Base, resp, limit)
			return err
		case http.StatusNotFound:
			return protocol.Refuse(protocol.CodeNotFound, "%s does not serve %s", at.Base, path)
		}
		return refusal(at.Base, resp)
	})
	return b, err
}
