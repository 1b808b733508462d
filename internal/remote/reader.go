package remote

import (
	"context"
	"crypto/ed25519"

	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// SetReader names the key for reads that have none of their own. They stay anonymous until a coordinator asks for a
// signature, or SignReads is called. Mirrors never get one.
func (r *Remote) SetReader(key ed25519.PrivateKey) {
	if key != nil {
		r.reader.Store(&key)
	}
}

// SignReads makes all later reads carry the reader's signature.
func (r *Remote) SignReads() { r.signs.Store(true) }

// read sends a GET request to a coordinator. If that asks for a signature, it sends the request again with one.
func (r *Remote) read(req *http.Request, path string, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	key := r.reader.Load()
	if key == nil || path == protocol.PathCluster { // signing needs the time that the latter tells
		return send(req)
	}
	if !r.signs.Load() {
		resp, err := send(req)
		if err != nil || resp.Header.Get(protocol.HeaderSign) == "" {
			return resp, err
		}
		drain(resp.Body)
		r.SignReads()
	}
	signed := req.WithContext(req.Context()) // a copy
	signed.Header = req.Header.Clone()
	if err := r.sign(req.Context(), signed.Header, path, *key); err != nil {
		return nil, err
	}
	return send(signed)
}

// Privately prepares the download of a private job's file, which only coordinators serve.
func (d *Downloader) Privately(blob task.Digest) *Transfer {
	d.remote.SignReads()
	return d.FromCoordinators(blob)
}

// Invited reports whether an address was an invitation's link, and Join has not succeeded yet.
func (r *Remote) Invited() bool {
	code, _ := r.invitation.Load().(string)
	return code != ""
}

// Join uses the invitation, if there is one, to make an account a member of the cluster.
func (r *Remote) Join(ctx context.Context, account ed25519.PrivateKey, name string) error {
	if !r.Invited() {
		return nil
	}
	_, err := r.NewSession(account).Call(ctx, protocol.PurposeJoin, protocol.Join{Code: r.invitation.Load().(string), Name: name})
	if err == nil {
		r.invitation.Store("")
	}
	return err
}
