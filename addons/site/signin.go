package site

import (
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	sessionLife = 12 * time.Hour
	maxCodes    = 1 << 14
)

// codes are the sign-in codes that this node has issued as the leader. No other node knows them, so none works twice.
type codes struct {
	mu     sync.Mutex
	issued lru.Cache[string, code]
}

type code struct {
	account task.Key
	expires task.Millis
}

func (c *codes) take(text string, now task.Millis) (task.Key, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, ok := c.issued.Get(text)
	if ok {
		c.issued.Put(text, code{}, 1)
	}
	return found.account, now < found.expires
}

func (s *Site) issueCode(r *http.Request) (any, error) {
	account, text := s.Signer(r), rand.Text()
	if account.IsZero() {
		return nil, protocol.Refuse(protocol.CodeBadSignature, "signing in needs a signed request; run sheaf job open")
	}
	s.codes.issued.Put(text, code{account, s.Node.Now() + protocol.SignInLife}, 1)
	return protocol.SignInView{Code: text}, nil
}

// signIn exchanges a code for a cookie.
func (s *Site) signIn(w http.ResponseWriter, r *http.Request) error {
	account, ok := s.codes.take(answer.Query(r, "code"), s.Node.Now())
	if !ok {
		return protocol.Refuse(protocol.CodeNotAllowed, "this link has expired, has been used, or was not copied completely; get a new one with sheaf job open")
	}
	s.setSession(w, s.Session(account, s.Node.Now()+task.Millis(sessionLife.Milliseconds())), int(sessionLife.Seconds()))
	next := "/jobs"
	if job, err := task.ParseJobID(answer.Query(r, "job")); err == nil {
		next += "/" + job.String()
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
	return nil
}

func (s *Site) signOut(w http.ResponseWriter, r *http.Request) error {
	s.setSession(w, "", -1)
	http.Redirect(w, r, "/", http.StatusSeeOther)
	return nil
}

func (s *Site) setSession(w http.ResponseWriter, value string, seconds int) {
	w.Header().Set("Cache-Control", "no-store")
	http.SetCookie(w, &http.Cookie{
		Name: answer.SessionCookie, Value: value, Path: "/", MaxAge: seconds,
		HttpOnly: true, Secure: strings.HasPrefix(s.URL, "https:"), SameSite: http.SameSiteLaxMode,
	})
}

// personal sends the requests of accounts to the leader, since only it knows for sure what they may see.
func (s *Site) personal(serve answer.Handler) answer.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if answer.Personal(r) {
			return s.Forward.Confirmed(serve)(w, r)
		}
		return serve(w, r)
	}
}

// sameOrigin refuses the requests that other sites make a browser send.
func (s *Site) sameOrigin(serve answer.Handler) answer.Handler {
	return s.errorsAsPages(func(w http.ResponseWriter, r *http.Request) error {
		if err := new(http.CrossOriginProtection).Check(r); err != nil {
			return protocol.Refuse(protocol.CodeNotAllowed, "this button works only on the cluster's own pages (%v)", err)
		}
		return serve(w, r)
	})
}

// form returns the handler for a button, which acts on the leader and returns the page to go to.
func (s *Site) form(act func(*http.Request) (next string, _ error)) answer.Handler {
	return s.sameOrigin(func(w http.ResponseWriter, r *http.Request) error {
		return s.Requests.AtLeader(w, r, 1<<10, func([]byte) {
			if next, err := act(r); err != nil {
				s.sendRefusal(w, err)
			} else {
				http.Redirect(w, r, next, http.StatusSeeOther)
			}
		})
	})
}

func (s *Site) sendRefusal(w http.ResponseWriter, err error) {
	e := s.Refusal(err)
	s.sendPage(w, web.Wrong{Top: s.top(w, ""), Text: e.Text}, e.Code.HTTPStatus())
}

// joinPage is what an invitation's link shows in a browser, and all that strangers see of a cluster for members.
func (s *Site) joinPage(r *http.Request, top web.Top) (web.Page, error) {
	page := web.Join{Top: top}
	if address, err := protocol.ParseAddress(top.URL); err == nil && invitationCode.MatchString(r.PathValue("code")) {
		page.Link = address.WithInvitation(r.PathValue("code"))
	}
	return page, nil
}

var invitationCode = lazyregexp.New(`^[A-Z2-7]{26}$`) // the page shows it in a command
