package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// compositor is a Wayland compositor that tells when nobody touches a key (ext-idle-notify-v1): KWin and most others
// but GNOME's. One goroutine listens until the connection ends.
type compositor struct {
	conn net.Conn

	mu    sync.Mutex
	idle  bool
	since time.Time // somebody was there last then, while idle
	gone  bool
}

const quiet = 10 * time.Second // for how long nobody may touch anything until a compositor says so

// Objects of the connection, by number. The first is there from the start.
const (
	display uint32 = iota + 1
	registry
	listing // is done when all is listed
	seat
	notifier
	notice
	asking // is done when the notice is agreed on
)

const notifierName = "ext_idle_notifier_v1"

// errCompositor is wrapped where a compositor does not tell, or says what nobody expects.
var errCompositor = errors.New("the compositor does not report user activity")

// findCompositor connects to the compositor of this process's user; nil: there is none that tells.
func findCompositor() *compositor {
	dir, name := os.Getenv("XDG_RUNTIME_DIR"), os.Getenv("WAYLAND_DISPLAY")
	sockets := []string{name}
	switch {
	case dir == "" && !filepath.IsAbs(name):
		return nil
	case name == "": // a service that was started before the desktop
		sockets, _ = filepath.Glob(filepath.Join(dir, "wayland-?")) // the pattern is well formed
	case !filepath.IsAbs(name):
		sockets[0] = filepath.Join(dir, name)
	}
	for _, path := range sockets {
		conn, err := net.DialTimeout("unix", path, patience)
		if err != nil {
			continue
		}
		c := &compositor{conn: conn}
		if c.subscribe() == nil {
			go c.listen()
			return c
		}
		_ = conn.Close() // nobody waits for what was said
	}
	return nil
}

func (c *compositor) usedAt(now time.Time) (at time.Time, known bool) {
	if c == nil {
		return at, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle {
		return now.Add(-time.Now().Round(0).Sub(c.since)), !c.gone // by the wall clock: it goes on while the machine sleeps
	}
	return now, !c.gone
}

func (c *compositor) close() {
	if c != nil {
		_ = c.conn.Close() // it ends listen
	}
}

func (c *compositor) subscribe() error {
	if err := c.conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if err := c.say(message(display, 1, registry), message(display, 0, listing)); err != nil { // get_registry, sync
		return err
	}
	numbers := map[string]uint32{}
	if err := c.until(listing, func(of uint32, event uint16, body []byte) {
		if name, known := global(body); known && of == registry && event == 0 && numbers[name] == 0 {
			numbers[name] = binary.NativeEndian.Uint32(body)
		}
	}); err != nil {
		return err
	}
	if numbers["wl_seat"] == 0 || numbers[notifierName] == 0 {
		return errCompositor
	}
	if err := c.say(
		message(registry, 0, numbers["wl_seat"], "wl_seat", uint32(1), seat),           // bind
		message(registry, 0, numbers[notifierName], notifierName, uint32(1), notifier), // bind
		message(notifier, 1, notice, uint32(quiet/time.Millisecond), seat),             // get_idle_notification
		message(display, 0, asking),
	); err != nil {
		return err
	}
	if err := c.until(asking, c.handle); err != nil {
		return err
	}
	return c.conn.SetDeadline(time.Time{})
}

func (c *compositor) listen() {
	_ = c.until(0, c.handle) // whatever ended it, nothing more is known
	c.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = true
}

func (c *compositor) handle(of uint32, event uint16, _ []byte) {
	if of != notice {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle = event == 0; c.idle { // else somebody came back
		c.since = time.Now().Round(0).Add(-quiet)
	}
}

func (c *compositor) say(messages ...[]byte) error {
	_, err := c.conn.Write(slices.Concat(messages...))
	return err
}

// until reads events until one of an object comes.
func (c *compositor) until(end uint32, handle func(of uint32, event uint16, body []byte)) error {
	for {
		of, event, body, err := readEvent(c.conn)
		switch {
		case err != nil:
			return err
		case of == display && event == 0:
			return fmt.Errorf("%w: it rejected a request", errCompositor)
		case of == end:
			return nil
		}
		handle(of, event, body)
	}
}

// readEvent reads one: the object that it is of, its number, its length, and what it says.
func readEvent(r io.Reader) (of uint32, event uint16, body []byte, err error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, 0, nil, err
	}
	of, rest := binary.NativeEndian.Uint32(head[:]), binary.NativeEndian.Uint32(head[4:])
	if rest>>16 < 8 {
		return 0, 0, nil, fmt.Errorf("%w: invalid event size of %d bytes", errCompositor, rest>>16)
	}
	body = make([]byte, rest>>16-8)
	_, err = io.ReadFull(r, body)
	return of, uint16(rest & 0xffff), body, err
}

func global(body []byte) (name string, known bool) {
	if len(body) < 8 {
		return "", false
	}
	length := int(binary.NativeEndian.Uint32(body[4:]))
	if length < 1 || length > len(body)-8 {
		return "", false
	}
	return strings.TrimSuffix(string(body[8:8+length]), "\x00"), true
}

// message is a request as it is sent. Its arguments are numbers and texts.
func message(to uint32, request uint16, args ...any) []byte {
	b := make([]byte, 8)
	for _, arg := range args {
		switch v := arg.(type) {
		case uint32:
			b = binary.NativeEndian.AppendUint32(b, v)
		case string:
			b = binary.NativeEndian.AppendUint32(b, uint32(len(v)+1))
			b = append(b, v...)
			b = append(b, make([]byte, 4-len(v)%4)...) // it ends with a zero, and on a multiple of four
		}
	}
	binary.NativeEndian.PutUint32(b, to)
	binary.NativeEndian.PutUint32(b[4:], uint32(len(b))<<16|uint32(request))
	return b
}
