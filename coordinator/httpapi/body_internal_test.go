package httpapi

import (
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// pipeResponse gives a handler the deadlines of a connection.
type pipeResponse struct {
	http.ResponseWriter
	conn net.Conn
}

func (p pipeResponse) SetReadDeadline(t time.Time) error { return p.conn.SetReadDeadline(t) }

// Each sender begins with 8 MiB at once, and then sends a piece every 10 s for an hour.
func TestUploadIsCutOffWithItsCause(t *testing.T) {
	for name, c := range map[string]struct {
		piece int
		pause time.Duration // of the coordinator, after each read
		want  error
	}{
		"stops":                     {want: errStalled},
		"trickles":                  {piece: 100, want: errTrickling},
		"is slow":                   {piece: 11 << 10},
		"waits for the coordinator": {piece: 11 << 10, pause: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				go func() {
					defer there.Close()
					_, _ = there.Write(make([]byte, 8<<20))
					for range 360 {
						if time.Sleep(10 * time.Second); c.piece > 0 {
							_, _ = there.Write(make([]byte, c.piece))
						}
					}
				}()
				body, began, buffer := newMovingBody(pipeResponse{conn: here}, here), time.Now(), make([]byte, 1<<20)
				var err error
				for ; err == nil; time.Sleep(c.pause) {
					_, err = body.Read(buffer)
				}
				if took := time.Since(began); c.want == nil && err != io.EOF || c.want != nil && (!errors.Is(err, c.want) || took > 40*time.Second) {
					t.Errorf("got %v after %s, want %v", err, took, c.want)
				}
				_ = here.Close()
				time.Sleep(time.Hour)
			})
		})
	}
}
