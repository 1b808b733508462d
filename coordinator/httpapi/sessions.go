package httpapi

import (
	"crypto/hmac"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

const sessionSeconds = 12 * 60 * 60

// SetSession signs a browser in to an account. With the zero key, it deletes the browser's cookie.
func (s *Server) SetSession(w http.ResponseWriter, account task.Key) {
	cookie := s.emptyCookie()
	if !account.IsZero() {
		cookie.Value = s.session(account, s.Node.Now()+1000*sessionSeconds)
		cookie.MaxAge = sessionSeconds
	}
	w.Header().Set("Cache-Control", "no-store")
	http.SetCookie(w, cookie)
}

// emptyCookie returns the session cookie without a value. Cookies ignore ports, so its name includes the cluster's ID. Over
// HTTPS, the name's prefix keeps other subdomains from setting it.
func (s *Server) emptyCookie() *http.Cookie {
	cookie := &http.Cookie{
		Name: answer.SessionCookie + s.Views.Cluster.String(), Path: "/", MaxAge: -1,
		HttpOnly: true, Secure: strings.HasPrefix(s.URL, "https:"), SameSite: http.SameSiteLaxMode,
	}
	if cookie.Secure {
		cookie.Name = "__Host-" + cookie.Name
	}
	return cookie
}

// session returns the value of a cookie that stands for an account until some time, or until the account signs out.
func (s *Server) session(account task.Key, until task.Millis) string {
	b := binary.BigEndian.AppendUint64(account[:], uint64(until))
	s.Node.View(func(v *state.State) {
		id, _ := v.AccountByKey(account) // an unknown key gives account 0, which has never signed out
		signOuts := binary.BigEndian.AppendUint64(nil, v.Account(id).SignOuts)
		b = append(b, v.Cluster().Tag("sheaf session 2\n", b, signOuts)...)
	})
	return base64.RawURLEncoding.EncodeToString(b)
}

// signedIn returns the account that a request's cookie stands for, or zero.
func (s *Server) signedIn(r *http.Request) task.Key {
	cookie, err := r.Cookie(s.emptyCookie().Name)
	if err != nil {
		return task.Key{}
	}
	const keySize, timeSize = len(task.Key{}), 8
	b, _ := base64.RawURLEncoding.DecodeString(cookie.Value)
	if len(b) < keySize+timeSize {
		return task.Key{}
	}
	key, until := task.Key(b[:keySize]), task.Millis(binary.BigEndian.Uint64(b[keySize:]))
	if until <= s.Node.Now() || !hmac.Equal([]byte(cookie.Value), []byte(s.session(key, until))) {
		return task.Key{}
	}
	return key
}
