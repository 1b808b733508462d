// Package page lets the owner steer a client in a browser on the same machine, which a command has logged in. It works
// offline and without JavaScript. Each button is a change that the client confirms (package control).
package page

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

//go:embed templates/*.html
var templates embed.FS

//go:embed assets
var assets embed.FS

// Clusters is what the page needs from clusters, beyond control.Machine. A *steer.Client provides it.
type Clusters interface {
	Browse(ctx context.Context, address string) (*directory.Survey, error)
	Preview(ctx context.Context, e directory.Entry) (*steer.Preview, error)
	Join(ctx context.Context, p *steer.Preview, projects []string, preset string) error
	Follow(ctx context.Context, q control.Follow) (*control.Succession, error)
	Appear(ctx context.Context, name, team string) error
	Picture(ctx context.Context, project string) (data []byte, contentType string, err error)
	Logo(ctx context.Context, cluster string) (data []byte, contentType string, err error)
}

type Config struct {
	Clusters    Clusters
	Machine     control.Machine
	Secret      string        // browsers stay logged in while it is the same
	Diagnostics func() string // for support; no secrets, no names
	Logger      *slog.Logger
	Protection  func(context.Context) (sandbox.Protection, error)
}

type Page struct {
	Config
	pages  *template.Template
	mux    *http.ServeMux
	logins logins

	joining sync.Mutex // makes the second half of a double click find the cluster already joined or left
}

const maxConnections = 64 // how many there may be at once: browsers open six each, and tasks need files, too

// Serve serves the page until ctx ends, and closes the listener.
func (s *Page) Serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{
		Handler: s, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 30 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ConnContext: withPeer, ErrorLog: slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(listener, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func New(c Config) (*Page, error) {
	pages, err := web.Parse(templates, template.FuncMap{
		"clock": clock, "day": day, "span": control.SecondsText, "label": label, "unpinned": control.Unpinned, "teamPage": teamPage,
		"command": func(here string) string { return commands[here] }, "chooseFrom": chooseFrom,
	})
	if err != nil {
		return nil, err
	}
	s := &Page{Config: c, pages: pages, mux: http.NewServeMux(), logins: logins{codes: map[string]login{}}}
	own, err := fs.Sub(assets, "assets")
	if err != nil {
		return nil, err
	}
	s.mux.Handle("GET /assets/", http.StripPrefix("/assets/", http.FileServerFS(web.Assets())))
	s.mux.Handle("GET /own/", http.StripPrefix("/own/", http.FileServerFS(own)))
	s.mux.Handle("GET /{$}", view(s.now))
	s.mux.Handle("GET /projects", view(s.projects))
	s.mux.HandleFunc("GET /limits", func(w http.ResponseWriter, r *http.Request) {
		s.settings(w, "", nil, r.URL.Query().Has("saved"))
	})
	s.mux.HandleFunc("GET /results", s.results)
	s.mux.HandleFunc("GET /energy", func(w http.ResponseWriter, _ *http.Request) {
		s.show(w, "energy", "", energyOf(s.Machine.Energy()))
	})
	s.mux.HandleFunc("GET /log", func(w http.ResponseWriter, r *http.Request) {
		s.show(w, "log", "", logData{s.Machine.Log(), s.Diagnostics(), s.isolation(r.Context())})
	})
	s.mux.Handle("GET /partners", view(s.partners))
	s.mux.HandleFunc("POST /partners", s.choosePartners)
	s.mux.HandleFunc("GET /browse", func(w http.ResponseWriter, _ *http.Request) { s.show(w, "browse", "", browseData{}) })
	s.mux.HandleFunc("POST /browse", s.browse)
	s.mux.HandleFunc("POST /follow", s.follow)
	s.mux.HandleFunc("GET /join", s.askCluster)
	s.mux.HandleFunc("POST /join", s.askProjects)
	s.mux.HandleFunc("POST /join/confirm", s.join)
	s.mux.HandleFunc("GET /leave", s.askLeave)
	s.mux.HandleFunc("POST /leave", s.leave)
	s.mux.HandleFunc("GET /picture", s.picture)
	s.mux.HandleFunc("GET /logo", s.logo)
	s.mux.HandleFunc("POST /profile", s.profile)
	s.mux.HandleFunc("POST /pause", s.pause)
	for path, c := range map[string]control.Change{"/resume": {Paused: new(false), Finishing: new(false)}, "/finish": {Finishing: new(true)}} {
		s.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) { s.change(w, r, c, "/", s.now) })
	}
	s.mux.HandleFunc("POST /project", s.sameClusters(s.project))
	s.mux.HandleFunc("POST /native", s.sameClusters(s.native))
	s.mux.HandleFunc("POST /preset", func(w http.ResponseWriter, r *http.Request) {
		s.change(w, r, control.Change{Preset: r.PostFormValue("preset")}, "/limits", func(w http.ResponseWriter, _ *http.Request, wrong string) {
			s.settings(w, wrong, nil, false)
		})
	})
	s.mux.HandleFunc("POST /limits", s.limits)
	return s, nil
}

type frame struct {
	Here   string // the page that is shown
	Status control.Status
	Wrong  string // what could not be done
	Now    time.Time
	Client string // lets an open page recognize this client, in case another user takes over the port
	Data   any
}

// Left reports whether the owner has left every cluster.
func (f frame) Left() bool { return f.Status.Code == control.CodeLeft }

// StatesOutcome reports whether Wrong itself says what became of the change.
func (f frame) StatesOutcome() bool {
	wrong := strings.ToLower(f.Wrong)
	return strings.HasPrefix(wrong, steer.Unchanged) || strings.HasPrefix(wrong, steer.Unsaved)
}

// show renders a page. If wrong is not empty, it explains why a change was refused, and the status code is 422.
func (s *Page) show(w http.ResponseWriter, name, wrong string, data any) {
	status := http.StatusOK
	if wrong != "" {
		status = http.StatusUnprocessableEntity
	}
	s.render(w, status, frame{Here: name, Wrong: wrong, Data: data})
}

func (s *Page) render(w http.ResponseWriter, status int, f frame) {
	f.Status, f.Now = s.Machine.Status(), time.Now()
	f.Client = fmt.Sprintf("%x", sha256.Sum256([]byte("sheaf page client "+s.Secret)))
	var b bytes.Buffer
	err := s.pages.ExecuteTemplate(&b, f.Here+".html", f)
	if err != nil {
		s.Logger.Error("cannot render a page", "page", f.Here, "error", err)
		http.Error(w, "the page could not be rendered; see the client's log for details", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // a reader that went away asks again
}

func clock(now, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	if now.Sub(t).Abs() < 20*time.Hour {
		return t.Local().Format("15:04")
	}
	return t.Local().Format("2 January, 15:04")
}

func day(text string) string {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return text
	}
	return t.Format("Mon 2 Jan")
}

var names = []string{"localhost", "127.0.0.1", "[::1]", "::1"}

// cookieName holds the port: a browser sends cookies to every port of a machine.
func cookieName(r *http.Request) string {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		port = "80"
	}
	return "sheaf-" + port
}

// pass is what a logged-in browser of a user's keeps. It is of no use to another user.
func (s *Page) pass(uid int) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "sheaf page cookie %s %d", s.Secret, uid)))
}

// logins are codes that log a browser in, once and within a minute: other users may see the command that opens it.
type logins struct {
	mu    sync.Mutex
	codes map[string]login
}

type login struct {
	until time.Time
	uid   int // whose browser it is for; anybody: that is not known
}

const codeFor = time.Minute // how long a code is good

// Login returns a code that logs a browser in, once. The system must confirm that the browser belongs to the user,
// unless uid is anybody.
func (s *Page) Login(uid int) string {
	s.logins.mu.Lock()
	defer s.logins.mu.Unlock()
	now, code := time.Now(), rand.Text()
	maps.DeleteFunc(s.logins.codes, func(_ string, l login) bool { return now.After(l.until) })
	s.logins.codes[code] = login{now.Add(codeFor), uid}
	return code
}

func (l *logins) use(code string, uid int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known, ok := l.codes[code]
	if !ok || uid != known.uid && known.uid != anybody {
		return false
	}
	delete(l.codes, code)
	return time.Now().Before(known.until)
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

var others = http.NewCrossOriginProtection() // keeps pages of somebody else's from pressing a button here

// ServeHTTP lets only the owner in, and tells the browser to trust nothing but this page.
func (s *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	if !slices.Contains(names, strings.ToLower(host)) {
		http.Error(w, "Open this page through localhost, on the machine that runs the client.", http.StatusMisdirectedRequest)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	if code := r.URL.Query().Get("login"); code != "" && r.Method == http.MethodGet && s.logins.use(code, userOf(r)) {
		http.SetCookie(w, &http.Cookie{
			Name: cookieName(r), Value: s.pass(userOf(r)), Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode, MaxAge: int((365 * 24 * time.Hour).Seconds()),
		})
		query := r.URL.Query()
		query.Del("login") // keep it out of the address bar
		http.Redirect(w, r, (&url.URL{Path: "/" + strings.TrimLeft(r.URL.Path, "/"), RawQuery: query.Encode()}).String(), http.StatusSeeOther)
		return
	}
	if c, err := r.Cookie(cookieName(r)); (err != nil || !same(c.Value, s.pass(userOf(r)))) && !strings.HasPrefix(r.URL.Path, "/assets/") {
		h.Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusForbidden)
		_ = s.pages.ExecuteTemplate(w, "stranger.html", nil) // the template has no data, so only writing can fail
		return
	}
	others.Handler(s.mux).ServeHTTP(w, r)
}
