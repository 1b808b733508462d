package processes

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrInternal is wrapped by the error for a response with status 500, which no fault of the environment should cause.
var ErrInternal = errors.New("500 Internal Server Error")

// maxBody bounds a response. The largest are outputs, and heap profiles, which list every allocation site ever sampled.
const maxBody = 1 << 30

// Get returns the body of a response with status 200.
func (f *Cluster) Get(url string) ([]byte, error) { return readBody(f.HTTP.Get(url)) }

// Post sends a body, and returns the body of a response with status 200.
func (f *Cluster) Post(url string, body []byte) ([]byte, error) {
	return readBody(f.HTTP.Post(url, "application/octet-stream", bytes.NewReader(body)))
}

func readBody(res *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxBody))
	switch {
	case res.StatusCode == http.StatusInternalServerError:
		return nil, fmt.Errorf("%s: %w: %.300s", res.Request.URL, ErrInternal, bytes.TrimSpace(body))
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s: %s: %.300s", res.Request.URL, res.Status, bytes.TrimSpace(body))
	}
	return body, err
}

// GetJSON reads a view from one coordinator.
func (f *Cluster) GetJSON(url, path string, into any) error { return f.getSigned(url, path, nil, into) }

func (f *Cluster) getSigned(url, path string, signed http.Header, into any) error {
	req, err := http.NewRequest(http.MethodGet, url+path, nil)
	if err != nil {
		return err
	}
	maps.Copy(req.Header, signed)
	body, err := readBody(f.HTTP.Do(req))
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func (f *Cluster) View(url string) (v protocol.ClusterView, err error) {
	err = f.GetJSON(url, protocol.PathCluster, &v)
	return v, err
}

// Any reads a view from the first coordinator that answers.
func (f *Cluster) Any(path string, into any) (err error) {
	for _, p := range f.Coordinators {
		if err = f.GetJSON(p.URL, path, into); err == nil {
			return nil
		}
	}
	return err
}

// Hosts are all volunteers' machines, which the operator alone may see.
func (f *Cluster) Hosts() (all []protocol.HostView, err error) {
	err = f.AnyAs(f.operator, protocol.PathHosts, &all)
	return all, err
}

// AnyAs reads a view as the owner of a key may see it.
func (f *Cluster) AnyAs(key ed25519.PrivateKey, path string, into any) (err error) {
	for _, p := range f.Coordinators {
		var v protocol.ClusterView
		if v, err = f.View(p.URL); err != nil {
			continue
		}
		signed := http.Header{}
		signed.Set(protocol.HeaderKey, protocol.PublicKey(key).String())
		signed.Set(protocol.HeaderTime, fmt.Sprint(int64(v.Time)))
		signed.Set(protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignRead(key, v.Cluster, path, v.Time)))
		if err = f.getSigned(p.URL, path, signed, into); err == nil {
			return nil
		}
	}
	return err
}

// Leader is the coordinator that leads and serves, or nil.
func (f *Cluster) Leader() *Process {
	for _, p := range f.Coordinators {
		var v protocol.NodeView
		if p.Running() && f.GetJSON(p.URL, protocol.PathNode, &v) == nil && v.Serving {
			return p
		}
	}
	return nil
}

// URLs are the addresses of all coordinators.
func (f *Cluster) URLs() []string {
	var urls []string
	for _, p := range f.Coordinators {
		urls = append(urls, p.URL)
	}
	return urls
}

// SameState waits until all coordinators have applied the same entries, and
// reports whether their digests are equal (R3). Nothing may be going on.
func (f *Cluster) SameState(ctx context.Context) (equal bool, digest task.Digest, err error) {
	err = f.WaitFor(ctx, 20*time.Second, "all coordinators to reach the same log entry", func() bool {
		seen := map[uint64]task.Digest{}
		equal = true
		for _, p := range f.Coordinators {
			var v protocol.DigestView
			if f.GetJSON(p.URL, protocol.PathDigest, &v) != nil {
				return false
			}
			if other, ok := seen[v.Index]; ok && other != v.Digest {
				equal = false
				return true
			}
			seen[v.Index], digest = v.Digest, v.Digest
		}
		return len(seen) == 1
	})
	return equal, digest, err
}

// Command runs this program to its end, as a person would, and returns the
// last line of what it printed.
func (f *Cluster) Command(ctx context.Context, args ...string) (last []byte, err error) {
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, f.Binary, args...)
	cmd.Stdout = &out
	cmd.Stderr = &errs
	cmd.Dir = f.Dir
	// What a person's commands remember is not for clusters that are gone in a minute.
	cmd.Env = append(os.Environ(), "XDG_DATA_HOME="+filepath.Join(f.Dir, "home"), "XDG_CACHE_HOME="+filepath.Join(f.Dir, "cache"))
	err = cmd.Run()
	for s := bufio.NewScanner(&out); s.Scan(); {
		if len(s.Bytes()) > 0 {
			last = bytes.Clone(s.Bytes())
		}
	}
	if err != nil {
		err = fmt.Errorf("sheaf %s: %w: %s%s", strings.Join(args, " "), err, last, bytes.TrimSpace(errs.Bytes()))
	}
	return last, err
}

// UntilCaughtUp waits until a coordinator has applied what the leader had at one time
// after the call, or has ended. What the leader has now, a follower has a moment
// later.
func (f *Cluster) UntilCaughtUp(ctx context.Context, p *Process, limit time.Duration) error {
	var own, leads protocol.NodeView
	err := f.WaitFor(ctx, limit, p.Name+" to catch up", func() bool {
		if !p.Running() {
			return true
		}
		if lead := f.Leader(); leads.Applied == 0 && (lead == nil || f.GetJSON(lead.URL, protocol.PathNode, &leads) != nil) {
			return false
		}
		return f.GetJSON(p.URL, protocol.PathNode, &own) == nil && own.Leader != "" && own.Applied >= leads.Applied
	})
	if err != nil {
		return fmt.Errorf("%w: it is at log entry %d, but the leader was at %d", err, own.Applied, leads.Applied)
	}
	return nil
}

// LastWords is why a process ended, from the file it logged to.
func LastWords(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	last := ""
	for line := range strings.Lines(string(b)) {
		for _, sign := range []string{"panic: ", "fatal error: ", "sheaf: "} {
			if strings.HasPrefix(line, sign) {
				last = strings.TrimSpace(line)
			}
		}
	}
	return last
}
