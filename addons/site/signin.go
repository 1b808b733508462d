package site

import (
	"crypto/rand"
	"net/http"
	"sync"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxCodes = 1 << 14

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
	if r.Method == http.MethodHead { // a link checker must not use the code up
		return nil
	}
	account, ok := s.codes.take(answer.Query(r, "code"), s.Node.Now())
	if !ok {
		return protocol.Refuse(protocol.CodeNotAllowed, "this link has expired, has been used, or was not copied completely; get a new one with sheaf job open")
	}
	s.SetSession(w, account)
	next := "/jobs"
	if job, err := task.ParseJobID(answer.Query(r, "job")); err == nil {
		next += "/" + job.String()
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
	return nil
}

// signOut deletes the browser's cookie, and has the leader end all sign-ins of its account, so that no copy works either.
func (s *Site) signOut(w http.ResponseWriter, r *http.Request) error {
	s.SetSession(w, task.Key{})
	if err := s.atLeader(w, r, s.endSignIns); err != nil {
		return notSignedOut(err)
	}
	return nil
}

func (s *Site) endSignIns(r *http.Request) (next string, _ error) {
	if account := s.Visitor(r); !account.IsZero() {
		if _, err := s.Node.Propose(r.Context(), &state.SignOut{Account: account}); err != nil {
			return "", notSignedOut(err)
		}
	}
	return "/", nil
}

func notSignedOut(err error) error {
	return protocol.Refuse(protocol.CodeConflict, "this browser has signed out, but the cluster could not end your sign-in (%v); it expires within 12 hours, or when you next sign out", err)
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

// action is what a button does. It returns the page to go to.
type action func(*http.Request) (next string, _ error)

// form returns the handler for a button.
func (s *Site) form(act action) answer.Handler {
	return s.sameOrigin(func(w http.ResponseWriter, r *http.Request) error { return s.atLeader(w, r, act) })
}

func (s *Site) atLeader(w http.ResponseWriter, r *http.Request, act action) error {
	return s.Requests.AtLeader(w, r, 1<<10, func([]byte) {
		if next, err := act(r); err != nil {
			s.sendRefusal(w, err)
		} else {
			http.Redirect(w, r, next, http.StatusSeeOther)
		}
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
