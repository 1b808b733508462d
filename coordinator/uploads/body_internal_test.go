package uploads

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/protocol"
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
				body, began, buffer := newTimedBody(pipeResponse{conn: here}, here), time.Now(), make([]byte, 1<<20)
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

// deadlines notes what read deadlines are set.
type deadlines struct {
	http.ResponseWriter
	set []time.Time
}

func (d *deadlines) SetReadDeadline(t time.Time) error {
	d.set = append(d.set, t)
	return nil
}

// A read may wait for 30 s, however long the coordinator paused before it; behind the end there is no deadline.
func TestMovingBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d deadlines
		began := time.Now()
		body := newTimedBody(&d, bytes.NewReader(make([]byte, 100<<10)))
		read := func(n int) {
			if _, err := io.ReadFull(body, make([]byte, n)); err != nil {
				t.Fatal(err)
			}
		}
		read(1)
		time.Sleep(10 * time.Second)
		read(100<<10 - 2)
		time.Sleep(20 * time.Second)
		read(1)
		for range 3 {
			_, _ = body.Read(make([]byte, 1)) // the end
		}
		want := []time.Duration{30 * time.Second, 40 * time.Second, 60 * time.Second, 60 * time.Second}
		if len(d.set) != len(want) {
			t.Fatalf("%d deadlines were set, want %d: none behind the end", len(d.set), len(want))
		}
		for i, at := range d.set {
			if got := at.Sub(began); got != want[i] {
				t.Errorf("deadline %d is %s after the beginning, want %s", i+1, got, want[i])
			}
		}
	})
}

func compressed(t *testing.T, b []byte, window int) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// So many uploads are decompressed at a time, each with a window of so much; a
// decoder that met an error is as good as new.
func TestDecoders(t *testing.T) {
	d := newDecoders()
	plain := bytes.Repeat([]byte("sheaf"), 1<<20)
	good, wide := compressed(t, plain, decoderWindow), compressed(t, plain, 2*decoderWindow)
	for i, k := range []struct {
		body []byte
		ok   bool
	}{{good, true}, {wide, false}, {[]byte("no zstd"), false}, {good[:len(good)/2], false}, {good, true}} {
		r, done, err := d.decode(bytes.NewReader(k.body))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		if ok := err == nil && bytes.Equal(got, plain); ok != k.ok {
			t.Errorf("body %d: %d bytes, %v", i, len(got), err)
		}
		done()
	}
	var dones []func()
	for range maxDecoders {
		_, done, err := d.decode(bytes.NewReader(good))
		if err != nil {
			t.Fatal(err)
		}
		dones = append(dones, done)
	}
	if _, _, err := d.decode(bytes.NewReader(good)); !protocol.HasCode(err, protocol.CodeOverloaded) {
		t.Errorf("one upload too many: %v", err)
	}
	dones[0]()
	if _, _, err := d.decode(bytes.NewReader(good)); err != nil {
		t.Errorf("when another one has ended: %v", err)
	}
}

// A larger upload takes memory when its first bytes have come, not when it is
// announced.
func TestUploadTakesNothingUntilItHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		started := make(chan io.Reader, 1)
		go func() { started <- begun(in) }()
		sent := bytes.Repeat([]byte("sheaf"), smallUpload)
		for _, part := range [][]byte{sent[:1], sent[1 : smallUpload-1]} {
			if _, err := out.Write(part); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if len(started) > 0 {
				t.Fatal("it begins before its first bytes have come")
			}
		}
		go func() {
			_, err := out.Write(sent[smallUpload-1:])
			out.CloseWithError(errors.Join(err, errCut))
		}()
		got, err := io.ReadAll(<-started)
		if !bytes.Equal(got, sent) || !errors.Is(err, errCut) {
			t.Errorf("got %d bytes and %v, want %d and %v", len(got), err, len(sent), errCut)
		}
	})
}

var errCut = errors.New("the connection was cut")
