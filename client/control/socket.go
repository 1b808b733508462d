package control

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/client/diary"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

const socketName = "control.sock" // the socket's name in the data folder

const longestPath = 100 // how long the path of a socket may be on every system, in bytes

// socketOf is where the socket of a data folder is: in it, or, where that path is too long, in a folder of its owner's
// that does not depend on the environment.
func socketOf(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, socketName)
	if len(path) <= longestPath {
		return path, nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	owner, _ := ownerOf(info)
	own := filepath.Join(temporary, fmt.Sprintf("sheaf-%d", owner))
	info, err = os.Lstat(own)
	if err == nil && (!info.IsDir() || info.Mode().Perm() != 0o700 || !ownedBy(info, owner)) {
		return "", fmt.Errorf("%s is not a private directory of the client's user", own)
	}
	return filepath.Join(own, fmt.Sprintf("%x.sock", sha256.Sum256([]byte(dir)))[:24]), nil
}

func ownedBy(info fs.FileInfo, user int) bool {
	uid, known := ownerOf(info)
	return !known || uid == user || uid == 0
}

const maxRequest = 1 << 20 // bounds what is asked for, in bytes

// Listen opens the socket of a data folder whose lock the caller holds. Who asks from now on waits for Serve.
func Listen(dir string) (net.Listener, error) {
	path, err := socketOf(dir)
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if path, err = socketOf(dir); err != nil { // somebody else may have made that folder just now
		return nil, err
	}
	if err := fsutil.RemoveIfExists(path); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return ownersOnly{listener}, nil
}

const lastWords = time.Second // how long answers that are on their way may take when the client ends

// Serve lets the owner steer a machine until ctx ends, and closes the socket.
func Serve(ctx context.Context, listener net.Listener, m Machine) error {
	server := &http.Server{Handler: handler(m), ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10}
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
		defer cancel()
		_ = server.Shutdown(ctx) // who ends the client gets an answer
	})
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		stop()
		return err
	}
	<-ended
	return nil
}

func handler(m Machine) http.Handler {
	mux := http.NewServeMux()
	get := func(path string, read func(ctx context.Context) any) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { send(w, read(r.Context())) })
	}
	get("/status", func(context.Context) any { return m.Status() })
	get("/credit", func(ctx context.Context) any { return m.Credit(ctx) })
	get("/log", func(context.Context) any { return m.Log() })
	get("/energy", func(context.Context) any { return m.Energy() })
	mux.HandleFunc("GET /projects", func(w http.ResponseWriter, r *http.Request) {
		projects, err := m.Projects(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		send(w, projects)
	})
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		uid, err := strconv.Atoi(r.URL.Query().Get("user"))
		if err != nil {
			http.Error(w, "missing or invalid user ID", http.StatusBadRequest)
			return
		}
		send(w, m.Login(uid))
	})
	mux.HandleFunc("POST /rules", func(w http.ResponseWriter, r *http.Request) {
		var c Change
		in := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest))
		in.DisallowUnknownFields()
		err := in.Decode(&c)
		if err == nil {
			err = m.Change(r.Context(), c)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnprocessableEntity)
			return
		}
		send(w, m.Status())
	})
	return mux
}

func send(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // an error means that who asked has gone
}

// ownersOnly closes connections of other users, in case somebody has changed the socket's mode.
type ownersOnly struct{ net.Listener }

func (l ownersOnly) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if uid, known := userOf(c); !known || uid == os.Getuid() || uid == 0 {
			return c, nil
		}
		_ = c.Close()
	}
}

const maxAnswer = 64 << 20 // bounds what a client says, in bytes

// Ask asks a running client for its status, after a change where one is given. Its error may wrap ErrNotRunning.
func Ask(ctx context.Context, dir string, change *Change) (s Status, err error) {
	if change == nil {
		return asker[Status]("/status")(ctx, dir)
	}
	b, err := json.Marshal(change)
	if err == nil {
		err = call(ctx, dir, http.MethodPost, "/rules", b, &s)
	}
	return s, err
}

// What else a running client can be asked for.
var (
	AskProjects = asker[[]Project]("/projects") // those of its clusters
	AskCredit   = asker[Credit]("/credit")      // what became of its results
	AskEnergy   = asker[[]diary.Day]("/energy") // what its tasks used, day by day
	AskLog      = asker[[]Line]("/log")         // what happened lately, the newest first
)

func asker[T any](path string) func(ctx context.Context, dir string) (T, error) {
	return func(ctx context.Context, dir string) (v T, err error) {
		err = call(ctx, dir, http.MethodGet, path, nil, &v)
		return v, err
	}
}

// AskLogin asks for the address of its page that logs one browser of a user's in, once. "": it shows none.
func AskLogin(ctx context.Context, dir string, uid int) (url string, err error) {
	err = call(ctx, dir, http.MethodPost, fmt.Sprintf("/login?user=%d", uid), nil, &url)
	return url, err
}

func call(ctx context.Context, dir, method, at string, body []byte, into any) error {
	path, err := socketOf(dir)
	if err != nil {
		return explained(err, dir)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		c, err := d.DialContext(ctx, "unix", path)
		if err != nil {
			return nil, err
		}
		// The one who answers must be the owner of the data folder, as far as the system tells.
		if info, err := os.Stat(dir); err == nil {
			owner, owned := ownerOf(info)
			if client, known := userOf(c); !known || !owned || client == owner || client == 0 {
				return c, nil
			}
		}
		return nil, errors.Join(fmt.Errorf("the process listening on %s does not belong to the owner of %s", path, dir), c.Close())
	}}}
	request, err := http.NewRequestWithContext(ctx, method, "http://client"+at, bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := client.Do(request)
	if err != nil {
		return explained(err, dir)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	switch {
	case err != nil:
		return explained(err, dir)
	case answer.StatusCode != http.StatusOK:
		return errors.New(string(bytes.TrimSpace(b)))
	}
	return json.Unmarshal(b, into)
}

func explained(err error, dir string) error {
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w: %s", ErrNotRunning, dir)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w, and only that user or an administrator can control it. Try: sudo sheaf client status --data %s", ErrForeign, dir)
	case errors.Is(err, context.DeadlineExceeded):
		who := fsutil.Holder(filepath.Join(dir, "lock"))
		return fmt.Errorf("%w: %s. It may be frozen, or the machine may be too busy. Try again in a minute. If that does not help, stop the client (%s) and restart it; it will keep its tasks", ErrSilent, dir, who)
	}
	return fmt.Errorf("contacting the client in %s: %w", dir, err)
}
