package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const pathSignUp = "signup.php"

// maxForm bounds the fields of a call or of a page's form, in bytes.
const maxForm = 64 << 10

// call answers one of BOINC's web RPCs, on the leader. With an error it has written nothing.
type call func(x *writer, r *http.Request, form url.Values) error

func newDocument() *writer {
	x := new(writer)
	x.raw(`<?xml version="1.0" encoding="UTF-8"?>` + "\n")
	return x
}

// accountsOpen says why nothing about accounts can be answered, or nil.
func (s *Server) accountsOpen() (err error) {
	s.Node.View(func(st *state.State) {
		switch c := st.Cluster(); {
		case c.ID.IsZero():
			err = deny(errorDown, "This server is just starting. Try again in a minute.")
		case moving(st.Boinc.Origin()):
			err = deny(errorDown, "The project is moving to a new server. Try again later.")
		case c.Policy.BoincOff:
			err = deny(errorDown, "The operators have switched BOINC off here.")
		}
	})
	return err
}

// formAtLeader has serve answer a request with its fields, on the leader. With an error nothing was answered.
func (s *Server) formAtLeader(w http.ResponseWriter, r *http.Request, serve func(url.Values) error) (err error) {
	// Browsers say so. Else any site could spend its visitors' turns on guessing, or on making accounts.
	if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
		return deny(errorOther, "Another site sent this request, so nothing was done.")
	}
	if len(r.URL.RawQuery) > maxForm {
		return deny(errorOther, "The request is too long.")
	}
	failed := s.Requests.AtLeader(w, r, maxForm, func(body []byte) {
		form, malformed := url.ParseQuery(string(body) + "&" + r.URL.RawQuery)
		if malformed != nil {
			err = deny(errorOther, "The fields of the request cannot be read.")
		} else if err = s.accountsOpen(); err == nil {
			err = serve(form)
		}
	})
	return cmp.Or(failed, err)
}

func (s *Server) serveCall(c call) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		x := newDocument()
		err := s.formAtLeader(w, r, func(form url.Values) error {
			err := c(x, r, form)
			if err == nil {
				x.send(w)
			}
			return err
		})
		if err != nil {
			s.denialOf(err).write(x, "error")
			x.send(w)
		}
	}
}

func writeAccountOut(x *writer, o owner) {
	x.open("account_out")
	x.text("authenticator", o.authenticator.Text())
	x.close("account_out")
}

// lookUpCall gives the authenticator for a password. Without one it says whether the address has an account.
func (s *Server) lookUpCall(x *writer, r *http.Request, form url.Values) error {
	if form.Get("passwd_hash") == "" {
		return s.existsCall(x, r, form)
	}
	c, err := parseCredentials(form.Get("email_addr"), form.Get("passwd_hash"))
	if err != nil {
		return err
	}
	o, err := s.logIn(r, c)
	if err == nil {
		writeAccountOut(x, o)
	}
	return err
}

func (s *Server) existsCall(x *writer, r *http.Request, form url.Values) error {
	email, err := parseEmail(form.Get("email_addr"))
	if err != nil {
		return err
	}
	if _, err := s.knownAccount(r, credentials{email: email}); err != nil {
		return err
	}
	writeSuccess(x, "account_out")
	return nil
}

// createCall makes an account. boinccmd and some account managers show no terms and send no consent_flag: their users
// accept the terms as they are now, but not programs without a sandbox.
func (s *Server) createCall(x *writer, r *http.Request, form url.Values) (err error) {
	q := signUp{name: UserName(form.Get("user_name")), invitation: form.Get("invite_code"), terms: shownTerms{last: maxInTerms}}
	if q.credentials, err = parseCredentials(form.Get("email_addr"), form.Get("passwd_hash")); err != nil {
		return err
	}
	if form.Get("consent_flag") == "0" {
		return errNoConsent
	}
	if shown := r.PathValue("terms"); shown != "" {
		if q.terms, err = parseTerms(shown); err != nil {
			return err
		}
	}
	if form.Get("consent_flag") != "1" {
		q.terms.unsandboxed = nil
	}
	o, err := s.createAccount(r, q)
	if err == nil {
		writeAccountOut(x, o)
	}
	return err
}

var errNoConsent = deny(errorNoConsent, "You must accept the terms of use to create an account.")

func parseProjectID(text string) (task.ProjectID, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, deny(errorOther, "%.20q is not a valid project number.", text)
	}
	return task.ProjectID(n), nil
}

func parseProjectIDs(texts []string) (ids []task.ProjectID, _ error) {
	for _, text := range texts {
		id, err := parseProjectID(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// errorNumber is one of BOINC's, by which its programs choose their own words.
type errorNumber int64

const (
	errorOther      errorNumber = -1
	errorNoAccount  errorNumber = -136
	errorNotUnique  errorNumber = -137
	errorDown       errorNumber = -183 // "try again later"
	errorName       errorNumber = -188
	errorEmail      errorNumber = -205
	errorPassword   errorNumber = -206
	errorNoCreation errorNumber = -208
	errorNoConsent  errorNumber = -242
)

// denial says to a person why something was not done with an account.
type denial struct {
	number errorNumber
	text   string
}

func (d *denial) Error() string { return d.text }

func deny(number errorNumber, format string, args ...any) error {
	return &denial{number, fmt.Sprintf(format, args...)}
}

// denialOf is any error as a person is told it.
func (s *Server) denialOf(err error) *denial {
	if d, ok := errors.AsType[*denial](err); ok {
		return d
	}
	switch e := protocol.AsError(err); e.Code {
	case protocol.CodeInternal:
		s.Logger.Warn("a request for a BOINC account failed", "error", err)
		fallthrough
	case protocol.CodeNoLeader, protocol.CodeOverloaded:
		return &denial{errorDown, "The project cannot do this just now. Try again in a minute."}
	default:
		return &denial{errorOther, "This cannot be done: " + e.Text + "."}
	}
}

// status is the denial for a browser. BOINC's programs always get 200.
func (d *denial) status() int {
	if d.number == errorDown {
		return http.StatusServiceUnavailable
	}
	return http.StatusUnprocessableEntity
}

func (d *denial) write(x *writer, tag string) {
	x.open(tag)
	x.integer("error_num", int64(d.number))
	x.text("error_msg", d.text)
	x.close(tag)
}
