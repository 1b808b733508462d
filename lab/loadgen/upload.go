package loadgen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	// uploadPatience is how long a host waits for the answer to an upload before it tries another coordinator, plus
	// a second for each uploadRate bytes.
	uploadPatience = 5 * time.Second
	uploadRate     = 2 << 20

	// avoidFor is how long all hosts keep their uploads away from a coordinator that did not answer.
	avoidFor = 10 * time.Second

	// A host avoids a coordinator that asked it to retry, as internal/remote does: for a pause that doubles each time.
	firstBackoff = time.Second
	maxBackoff   = 5 * time.Minute
)

// backoff keeps a host's first tries away from a coordinator that refused its last upload.
type backoff struct {
	pause time.Duration
	until time.Time
}

func (b *backoff) active() bool { return time.Now().Before(b.until) }

func (b *backoff) extend() {
	if !b.active() {
		b.pause = min(max(firstBackoff, 2*b.pause), maxBackoff)
		b.until = time.Now().Add(b.pause)
	}
}

// upload sends the output of an attempt to a coordinator, unless the output fits into the report or was sent before.
func (h *host) upload(ctx context.Context, a *attempt) error {
	size := h.load.sizes.of(a.sum)
	if size <= protocol.MaxInline || !a.uploaded.IsZero() {
		return nil
	}
	output := h.load.outputs.Get().(*[]byte)
	defer h.load.outputs.Put(output)
	*output = AppendAnswer((*output)[:0], a.sum, size)
	digest := task.Sum(*output)
	head := fmt.Appendf(nil, "PUT %s%s HTTP/1.1\r\nHost: sheaf\r\n%s: %s\r\n%s: %s\r\n%s: %d\r\nContent-Length: %d\r\n\r\n",
		protocol.OutputsPath(a.id), digest, protocol.HeaderKey, h.public,
		protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignUpload(h.key, h.load.cfg.Cluster, digest)), protocol.HeaderSize, size, size)
	for began, try := time.Now(), 0; ; try++ {
		err := h.tryUpload(ctx, h.uploadNode(a.id, digest, try), head, *output)
		var refused *protocol.Error
		switch {
		case err == nil:
			a.uploaded = digest
			h.counts.uploaded.Add(1)
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &refused) && refused.Code == protocol.CodeNotAllowed:
			a.uploaded = digest // the attempt is over; the acknowledgement of its report says why
			return nil
		case refused != nil && !refused.Temporary():
			return fmt.Errorf("the upload for attempt %d was refused (code %d): %w", a.id, refused.Code, err)
		case time.Since(began) > h.load.cfg.Patience:
			return fmt.Errorf("no coordinator has taken the upload for attempt %d for %s: %w", a.id, h.load.cfg.Patience, err)
		}
		h.counts.repeated.Add(1)
		if try > 0 {
			pause(ctx, nil, retryAfter)
		}
	}
}

// uploadNode chooses the coordinator for a try: first as a client does, then the leader, then each in turn.
func (h *host) uploadNode(attempt task.AttemptID, output task.Digest, try int) int {
	n, now := len(h.load.cfg.Nodes), int64(time.Since(h.load.began))
	spread := try == 0 && !h.load.cfg.UploadToLeader
	var healthy []int
	for node := range n {
		avoided := now < h.load.avoidUntil[node].Load() || spread && h.refusals[node].active()
		if !avoided {
			healthy = append(healthy, node)
		}
	}
	first := h.node + try
	switch {
	case len(healthy) == 0:
		return first % n
	case spread:
		return healthy[protocol.UploadMember(attempt, output, len(healthy))]
	case !h.load.cfg.UploadToLeader:
		first--
	}
	next, _ := slices.BinarySearch(healthy, first%n)
	return healthy[next%len(healthy)]
}

// tryUpload sends an upload to one coordinator and reads the answer.
func (h *host) tryUpload(ctx context.Context, node int, head, body []byte) error {
	conn := &h.uploads[node]
	if node == h.node {
		conn = &h.conn
	}
	reused := conn.conn != nil
	err := conn.open(ctx, h.load.cfg.Nodes[node].Address)
	var answer []byte
	if err == nil {
		answer, err = conn.exchange(uploadPatience+time.Duration(len(body)/uploadRate)*time.Second, head, body)
	}
	if err != nil && reused && !errors.Is(err, os.ErrDeadlineExceeded) {
		return h.tryUpload(ctx, node, head, body) // the node may have closed an idle connection, or restarted
	}
	if err != nil {
		h.load.avoidUntil[node].Store(int64(time.Since(h.load.began) + avoidFor))
		return err
	}
	if conn.status == http.StatusNoContent {
		h.refusals[node] = backoff{}
		return nil
	}
	refused := &protocol.Error{}
	if json.Unmarshal(answer, refused) != nil || refused.Code == 0 {
		return fmt.Errorf("the upload was answered with status %d and %q", conn.status, answer)
	}
	if refused.Temporary() {
		h.refusals[node].extend()
	}
	return refused
}
