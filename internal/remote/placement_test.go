package remote_test

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// trio is three members, a, b and c, that take uploads in parts. a leads.
type trio struct {
	*remote.Remote
	t   *testing.T
	log bytes.Buffer

	mu       sync.Mutex
	rate     int                                // bytes a second that a member reads; 0: no limit
	fault    func(host string) http.HandlerFunc // what answers in a member's place; nil: the member
	storing  func(host string) http.HandlerFunc // what answers when all bytes are there; nil: 204
	has      map[string]int                     // bytes of the present upload, by member
	received int                                // bytes, by all members
	asked    map[string]int                     // upload requests, by member
	stored   map[string]int                     // blobs, by member
}

var (
	lagging    = text(429, "application/json", `{"code":13,"error":"attempt 7 is not known here yet","retry_millis":300}`)
	noMajority = text(429, "application/json", `{"code":13,"error":"no majority","retry_millis":1000}`)
)

func withTrio(t *testing.T, story func(*trio)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // a server that refused a body lingers
		n := newNetwork(t)
		defer n.close()
		none := func(string) http.HandlerFunc { return nil }
		c := &trio{t: t, fault: none, storing: none, has: map[string]int{}, asked: map[string]int{}, stored: map[string]int{}}
		for _, host := range []string{"a", "b", "c"} {
			n.serve(host+":80", c.serve)
		}
		cfg := n.config("http://a")
		cfg.Logger = slog.New(slog.NewTextHandler(&c.log, nil))
		var err error
		if c.Remote, err = remote.Open(cfg); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Cluster(t.Context()); err != nil {
			t.Fatal(err)
		}
		story(c)
	})
}

func (c *trio) serve(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	if r.Method == http.MethodPut {
		c.asked[r.Host]++
	}
	answer, has := c.fault(r.Host), c.has[r.Host]
	c.mu.Unlock()
	switch {
	case answer != nil:
		answer(w, r)
	case r.URL.Path == protocol.PathCluster:
		v := view(member("a", "http://a"), member("b", "http://b"), member("c", "http://c"))
		v.Leader = "a"
		text(200, "application/json", asJSON(c.t, v))(w, r)
	case r.Header.Get(protocol.HeaderOffset) == protocol.OffsetUnknown:
		w.Header().Set(protocol.HeaderOffset, strconv.Itoa(has))
		w.WriteHeader(http.StatusAccepted)
	default:
		c.receive(w, r)
	}
}

func (c *trio) receive(w http.ResponseWriter, r *http.Request) {
	for more := true; more; {
		n, err := io.CopyN(io.Discard, r.Body, 1<<16)
		if more = err == nil; c.rate > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(c.rate))
		}
		c.mu.Lock()
		c.has[r.Host] += int(n)
		c.received += int(n)
		broken := c.fault(r.Host) != nil
		c.mu.Unlock()
		if broken {
			drop(w, r)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if strconv.Itoa(c.has[r.Host]) != r.Header.Get(protocol.HeaderSize) {
		w.Header().Set(protocol.HeaderOffset, strconv.Itoa(c.has[r.Host]))
		w.WriteHeader(http.StatusAccepted)
	} else if answer := c.storing(r.Host); answer != nil {
		answer(w, r)
	} else {
		c.has[r.Host] = 0
		c.stored[r.Host]++
		w.WriteHeader(http.StatusNoContent)
	}
}

func (c *trio) upload(b []byte) {
	c.t.Helper()
	open := func() (io.ReadCloser, error) { return seeking{bytes.NewReader(b)}, nil }
	if err := c.Upload(c.t.Context(), key, protocol.PathOutputs, task.Sum(b), int64(len(b)), open); err != nil {
		c.t.Fatal(err)
	}
}

// uploadMany uploads 300 small blobs, one a second, and returns the time that the uploads took.
func (c *trio) uploadMany() (took time.Duration) {
	for i := range 300 {
		began := time.Now()
		c.upload([]byte(strconv.Itoa(i)))
		took += time.Since(began)
		time.Sleep(time.Second)
	}
	return took
}

func TestUploadsAreSpreadOverTheMembers(t *testing.T) {
	withTrio(t, func(c *trio) {
		c.uploadMany()
		if min(c.stored["a"], c.stored["b"], c.stored["c"]) < 80 {
			t.Errorf("300 uploads went to %v", c.stored)
		}
	})
}

func TestConsecutiveAttemptsUploadToDifferentMembers(t *testing.T) {
	withTrio(t, func(c *trio) {
		for i := range 20 {
			output := []byte(strconv.Itoa(i))
			open := func() (io.ReadCloser, error) { return seeking{bytes.NewReader(output)}, nil }
			for serial := i; serial < i+3; serial++ {
				attempt := task.AttemptID(serial)<<32 | task.AttemptID(serial*serial+1)
				if err := c.UploadOutput(c.t.Context(), key, attempt, task.Sum(output), int64(len(output)), open); err != nil {
					c.t.Fatal(err)
				}
			}
			if min(c.stored["a"], c.stored["b"], c.stored["c"]) != i+1 {
				c.t.Fatalf("three uploads each of %d outputs went to %v", i+1, c.stored)
			}
		}
	})
}

func TestUploadsAvoidASickMember(t *testing.T) {
	for name, sick := range map[string]http.HandlerFunc{"dead": drop, "frozen": hang, "lagging": lagging} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(c *trio) {
				c.fault = func(host string) http.HandlerFunc { return map[string]http.HandlerFunc{"b": sick}[host] }
				took := c.uploadMany()
				if took > 15*time.Second || c.asked["b"] > 10 || min(c.stored["a"], c.stored["c"]) < 120 {
					t.Errorf("300 uploads took %s, asked %v, and went to %v", took, c.asked, c.stored)
				}
				c.mu.Lock()
				c.fault = func(string) http.HandlerFunc { return nil }
				c.mu.Unlock()
				time.Sleep(5 * time.Minute)
				if c.uploadMany(); c.stored["b"] < 80 {
					t.Errorf("after b recovered, it got %d of 300 uploads", c.stored["b"])
				}
			})
		})
	}
}

func TestUploadGoesToTheLeaderIfFollowersDoNotKnowTheAttempt(t *testing.T) {
	for i := range 10 {
		withTrio(t, func(c *trio) {
			c.fault = func(host string) http.HandlerFunc {
				return map[string]http.HandlerFunc{"b": lagging, "c": lagging}[host]
			}
			began := time.Now()
			c.upload([]byte{byte(i)})
			if c.asked["b"]+c.asked["c"] > 1 || time.Since(began) > 0 || c.log.Len() > 0 {
				t.Errorf("blob %d: asked %v in %s, and logged %q", i, c.asked, time.Since(began), &c.log)
			}
		})
	}
}

// The blob takes 80 s to send. Each fault begins after 60 s, and concerns the member that has the beginning.
func TestLargeUploadStaysWithItsBytes(t *testing.T) {
	b, _ := content(5 << 20)
	const forever = 24 * time.Hour
	for name, story := range map[string]struct {
		fault, storing http.HandlerFunc
		everybody      bool
		lasts          time.Duration
		moves          bool
		logs           string
	}{
		"the member restarts":          {fault: drop, lasts: 30 * time.Second, logs: "waiting for the coordinator that has the uploaded data"},
		"the line is down for an hour": {fault: drop, everybody: true, lasts: time.Hour, logs: "no coordinator answers"},
		"no majority for a minute":     {storing: noMajority, lasts: 80 * time.Second, logs: "no majority"},
		"the member is lost":           {fault: drop, lasts: forever, moves: true, logs: "at another coordinator"},
		"the member is cut off":        {storing: noMajority, lasts: forever, moves: true, logs: "at another coordinator"},
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(c *trio) {
				began, holder := time.Now(), ""
				during := func(answer http.HandlerFunc) func(string) http.HandlerFunc {
					return func(host string) http.HandlerFunc {
						if holder == "" && c.has[host] > 0 {
							holder = host
						}
						if since := time.Since(began) - time.Minute; since < 0 || since > story.lasts || host != holder && !story.everybody {
							return nil
						}
						return answer
					}
				}
				c.rate, c.fault, c.storing = 1<<16, during(story.fault), during(story.storing)
				c.upload(b)
				if moved := c.stored[holder] == 0; moved != story.moves || !moved && c.received != len(b) || moved && time.Since(began) > 5*time.Minute {
					t.Errorf("it began at %s and was stored by %v after %s, with %d bytes sent for %d", holder, c.stored, time.Since(began), c.received, len(b))
				}
				if log := c.log.String(); !strings.Contains(log, story.logs) || strings.Count(log, "\n") > 12 {
					t.Errorf("want %q in a short log, got:\n%s", story.logs, log)
				}
			})
		})
	}
}

// Another process sends the same blob, so the member twice tells this one to go on at another offset.
func TestARaceBetweenUploadsIsNotLogged(t *testing.T) {
	b, _ := content(5 << 20)
	raced := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(protocol.HeaderOffset, "0")
		text(429, "application/json", `{"code":13,"error":"wrong upload offset","retry_millis":100}`)(w, r)
	}
	for _, rate := range []int{0, 1 << 16} { // a fast upload moves to another member, and a slow one stays
		withTrio(t, func(c *trio) {
			answers := 0
			c.rate = rate
			c.storing = func(string) http.HandlerFunc {
				answers++
				if answers > 2 {
					return nil
				}
				return raced
			}
			c.upload(b)
			if c.log.Len() > 0 {
				t.Errorf("at rate %d, it logged:\n%s", rate, &c.log)
			}
		})
	}
}

func TestAnUploadWaitsForSpaceWhileOthersSucceed(t *testing.T) {
	withTrio(t, func(c *trio) {
		large, fitsAt := []byte("too large"), time.Now().Add(time.Minute)
		c.storing = func(host string) http.HandlerFunc {
			size := c.has[host]
			c.has[host] = 0
			if size == len(large) && time.Now().Before(fitsAt) {
				return text(507, "application/json", `{"code":15,"error":"no disk space","retry_millis":2000}`)
			}
			return nil
		}
		var waiting sync.WaitGroup
		waiting.Go(func() { c.upload(large) })
		time.Sleep(time.Second)
		c.upload([]byte("small"))
		if got := c.Trouble(); !strings.Contains(got, "disk space") {
			t.Errorf("while one upload waits, the trouble is %q", got)
		}
		waiting.Wait()
		if got := c.Trouble(); got != "" {
			t.Errorf("afterwards, the trouble is %q", got)
		}
	})
}
