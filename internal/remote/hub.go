package remote

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// PublicHub is the address of the Hugging Face Hub.
const PublicHub = "https://huggingface.co"

// UserHub returns the hub that Hugging Face's libraries would use, and whether the user forbids contacting it.
func UserHub() (endpoint string, offline bool) {
	endpoint = strings.TrimSuffix(cmp.Or(os.Getenv("HF_ENDPOINT"), PublicHub), "/")
	return endpoint, slices.Contains([]string{"1", "true", "yes", "on"}, strings.ToLower(os.Getenv("HF_HUB_OFFLINE")))
}

// UseHub makes a transfer prefer the hub at endpoint, if its blob is among the files, and it has no cache or mirror.
// Each file is a source of its own, so that one job's wrong name does not affect other jobs.
func (t *Transfer) UseHub(endpoint string, files []task.HubFile) {
	at, allowed := t.d.ownersAddress(endpoint)
	i := slices.IndexFunc(files, func(f task.HubFile) bool { return f.Blob == t.blob && f.Valid() })
	if direct && allowed && i >= 0 && len(t.tiers) == 0 {
		at.Base += "/" + files[i].Repository + "/resolve/" + files[i].Commit + "/" + files[i].File
		t.tiers = [][]*source{{t.d.source(hub, at)}}
	}
}

// location is where the hub's redirects end. It is remembered, because the hub limits its requests to far fewer than a
// model has parts.
type location struct {
	address string
	until   int64 // in Unix seconds
}

const (
	maxRedirects  = 5
	locationLasts = 5 * time.Minute // the hub signs addresses for longer
)

// locate returns the address of the whole blob.
func (q *request) locate(ctx context.Context) (string, error) {
	if !direct || q.source.kind != hub {
		return q.source.at.Base + protocol.PathBlobs + q.blob.String(), nil
	}
	if known := q.source.location.Load(); known != nil && time.Now().Unix() < known.until {
		return known.address, nil
	}
	address := q.source.at.Base
	for range maxRedirects + 1 {
		req, err := http.NewRequestWithContext(ctx, http.MethodHead, address, http.NoBody)
		if err != nil {
			return "", WithoutURL(err)
		}
		resp, err := q.send(req)
		if err != nil {
			return "", err
		}
		drain(resp.Body)
		if resp.StatusCode/100 != 3 {
			q.source.location.Store(&location{address, time.Now().Add(locationLasts).Unix()})
			return address, nil
		}
		next, err := req.URL.Parse(resp.Header.Get("Location"))
		if err != nil || !q.isOwnHub(next) && (next.Scheme != "https" || !q.remote.allowsURL(next.String())) {
			return "", errors.New("it redirects to an address that is not allowed")
		}
		address = next.String()
	}
	return "", errors.New("it redirects too often")
}

// isOwnHub reports whether an address is on the server that this machine's owner chose, which may be a local one.
func (q *request) isOwnHub(u *url.URL) bool {
	return strings.HasPrefix(q.source.at.Base, originOf(u).Base+"/")
}

// lineTo returns the connections for an address to which the request has led.
func (q *request) lineTo(u *url.URL) *line {
	switch {
	case q.source.kind != hub:
		return q.remote.lines.client(q.source.at)
	case q.isOwnHub(u):
		return q.remote.lines.client(originOf(u))
	}
	return q.remote.outside.client(originOf(u))
}
