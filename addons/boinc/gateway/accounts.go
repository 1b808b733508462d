package gateway

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"

	"golang.org/x/text/encoding/charmap"

	"github.com/sheafgrid/sheaf/addons/site/content"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// credentials are what BOINC's programs send for an account. The password itself stays on the volunteer's machine.
type credentials struct {
	email    string          // in lower case
	password state.BoincHash // MD5 of the password, followed by the address
}

// minPassword is how many characters BOINC Manager and the pages ask for.
const minPassword = 8

// lowerASCII lowers the letters of an email address as BOINC does. The password's hash depends on that.
func lowerASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return r
		}
		return unicode.ToLower(r)
	}, strings.TrimSpace(text))
}

func parseEmail(text string) (string, error) {
	email := lowerASCII(text)
	local, domain, _ := strings.Cut(email, "@")
	odd := func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }
	if local == "" || !strings.Contains(domain, ".") || len(email) > 254 || strings.ContainsFunc(email, odd) {
		return "", deny(errorEmail, "This is not a valid email address. Enter an address such as ada@example.org.")
	}
	return email, nil
}

// parseHash reads 32 hex digits. It returns the zero hash for anything else.
func parseHash(text string) (hash state.BoincHash, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(hash) {
		return hash, false
	}
	return state.BoincHash(b), true
}

func parsePasswordHash(text string) (state.BoincHash, error) {
	hash, ok := parseHash(text)
	if !ok {
		return hash, deny(errorPassword, "The password's hash must have 32 hex digits.")
	}
	return hash, nil
}

func parseCredentials(email, passwordHash string) (c credentials, err error) {
	if c.email, err = parseEmail(email); err == nil {
		c.password, err = parsePasswordHash(passwordHash)
	}
	return c, err
}

// EmailHash is all that a cluster keeps of an email address.
func EmailHash(email string) state.BoincHash { return md5.Sum([]byte(lowerASCII(email))) }

func (c credentials) emailHash() state.BoincHash { return EmailHash(c.email) }

// publicID is the id by which statistics sites know a person in all projects.
func (c credentials) publicID(crossProject state.BoincHash) state.BoincHash {
	return md5.Sum(fmt.Appendf(nil, "%x%s", crossProject, c.email))
}

func random16() (b [16]byte) {
	_, _ = rand.Read(b[:]) // it never fails
	return b
}

// mask seals an authenticator under a password, or opens it. Whether it was the right password shows in the key that
// follows. Logins in the state depend on these parameters of Argon2id, which are OWASP's.
func (s *Server) mask(ctx context.Context, secret [16]byte, password state.BoincHash, login state.BoincLogin) (masked [16]byte, err error) {
	const passes, kibibytes, lanes = 2, 19 << 10, 1
	err = s.limits.alone(ctx, func() {
		if login.Cost > 0 {
			masked = bcrypt(password, login.Salt, login.Cost).mask(secret)
			return
		}
		subtle.XORBytes(masked[:], secret[:], argon2.IDKey(password[:], login.Salt[:], passes, kibibytes, lanes, uint32(len(secret))))
	})
	return masked, err
}

func (s *Server) seal(ctx context.Context, a Authenticator, email, password state.BoincHash) (login state.BoincLogin, err error) {
	login = state.BoincLogin{Email: email, Salt: random16()}
	login.Sealed, err = s.mask(ctx, a, password, login)
	return login, err
}

// owner is somebody who has proved that an account is theirs.
type owner struct {
	state.BoincAccount // as it was then
	key                task.Key
	authenticator      Authenticator // zero if a page's pass was the proof
}

func (s *Server) ownerByKey(key task.Key) (o owner, ok bool) {
	s.Node.View(func(st *state.State) {
		var b *state.BoincAccount
		if b, ok = st.Boinc.ByKey(key); ok {
			o = owner{BoincAccount: *b, key: key}
		}
	})
	return o, ok
}

// ownerOf finds an account by what BOINC calls its key. That has 128 random bits, so guessing needs no limit.
func (s *Server) ownerOf(accountKey string) (owner, error) {
	accountKey = strings.TrimSpace(accountKey)
	if isWeakKey(accountKey) {
		return owner{}, deny(errorNoAccount, "This is a weak account key, which can only attach computers. Use the full account key or the password.")
	}
	if a, ok := ParseAuthenticator(accountKey); ok {
		if o, ok := s.ownerByKey(protocol.PublicKey(a.AccountKey())); ok {
			o.authenticator = a
			return o, nil
		}
	}
	return owner{}, deny(errorNoAccount, "No account has this account key.")
}

// findAccount is the first step of each log-in and sign-up, and counts as one.
func (s *Server) findAccount(r *http.Request, c credentials) (o owner, found bool, err error) {
	if err := takeBoth(&s.limits.loginsFrom, s.Forward.Network(r), &s.limits.logins); err != nil {
		return o, false, err
	}
	s.Node.View(func(st *state.State) {
		var b *state.BoincAccount
		if b, found = st.Boinc.ByEmail(c.emailHash()); found {
			o = owner{BoincAccount: *b, key: st.Account(b.Account).Key}
		}
	})
	return o, found, nil
}

// knownAccount is like findAccount, but returns an error if no account has the address.
func (s *Server) knownAccount(r *http.Request, c credentials) (owner, error) {
	o, found, err := s.findAccount(r, c)
	if err == nil && !found {
		err = deny(errorNoAccount, "No account has this email address.")
	}
	return o, err
}

// logIn finds an account by its address and password.
func (s *Server) logIn(r *http.Request, c credentials) (owner, error) {
	o, err := s.knownAccount(r, c)
	if err != nil {
		return owner{}, err
	}
	return s.unseal(r.Context(), o, c, deny(errorPassword, "The password is wrong."))
}

// unseal tries a password, and returns wrong if it is.
func (s *Server) unseal(ctx context.Context, o owner, c credentials, wrong error) (_ owner, err error) {
	if err := s.limits.guesses.take(o.Login.Email); err != nil {
		return owner{}, err
	}
	o.authenticator, err = s.mask(ctx, o.Login.Sealed, c.password, o.Login)
	if err == nil && protocol.PublicKey(o.authenticator.AccountKey()) != o.key {
		return owner{}, wrong
	}
	s.limits.guesses.giveBack(o.Login.Email)
	if err != nil {
		return owner{}, err
	}
	if public := c.publicID(o.CrossProject); public != o.Public { // only now is the address known
		_ = s.changeAccount(ctx, o.key, &state.ChangeBoincAccount{Key: o.key, Public: public}) // else at the next log-in
	}
	return o, nil
}

// signUp is what somebody says who wants an account.
type signUp struct {
	credentials
	name       string
	invitation string
	terms      shownTerms
}

// createAccount makes an account. Whoever asks again with the same address and password gets the same one, so an
// answer may be lost.
func (s *Server) createAccount(r *http.Request, q signUp) (owner, error) {
	taken := deny(errorNotUnique, "An account with this email address already exists, with a different password.")
	if err := checkUserName(q.name); err != nil {
		return owner{}, err
	}
	o, found, err := s.findAccount(r, q.credentials)
	if err == nil && !found {
		var existed bool
		if o, existed, err = s.newAccount(r, q); err == nil && !existed {
			return o, nil
		}
		if err == nil { // another request was quicker
			o, err = s.knownAccount(r, q.credentials)
		}
	}
	if err != nil {
		return owner{}, err
	}
	return s.unseal(r.Context(), o, q.credentials, taken)
}

func (s *Server) newAccount(r *http.Request, q signUp) (o owner, existed bool, err error) {
	a := Authenticator(random16())
	c := &state.CreateBoincAccount{Key: protocol.PublicKey(a.AccountKey()), Name: q.name, CrossProject: random16()}
	c.Public = q.publicID(c.CrossProject)
	var invited bool
	s.Node.View(func(st *state.State) {
		invited, c.Consent = st.Cluster().Policy.Invites(q.invitation), q.terms.consent(st)
	})
	if !invited {
		return o, false, deny(errorNoCreation, "A new account needs a valid invitation code. Ask the operators for it, and enter it at %s%s", s.URL, pathSignUp)
	}
	if err := takeBoth(&s.limits.signUpsFrom, s.Forward.Network(r), &s.limits.signUps); err != nil {
		return o, false, err
	}
	if c.Login, err = s.seal(r.Context(), a, q.emailHash(), q.password); err != nil {
		return o, false, err
	}
	if existed, err = s.commit(r.Context(), c); err != nil || existed {
		return o, existed, err
	}
	o, err = s.ownerOf(a.Text())
	return o, false, err
}

// maxUserName is how many bytes of a name the list of volunteers takes.
const maxUserName = 64

// UserName makes a name fit. BOINC Manager sends the one that the system has for its user, who cannot type another, so
// a refusal would leave them without an account. Older versions send it in Windows' code page instead of UTF-8.
func UserName(text string) string {
	if !utf8.ValidString(text) {
		text, _ = charmap.Windows1252.NewDecoder().String(text) // it accepts every byte
	}
	runes := slices.DeleteFunc([]rune(text), func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) && !unicode.IsSpace(r) })
	name := strings.Join(strings.Fields(string(runes)), " ")
	return strings.TrimSpace(strings.ToValidUTF8(name[:min(len(name), maxUserName)], ""))
}

func checkUserName(name string) error {
	if name == "" || content.CheckName(name) != nil {
		return deny(errorName, "A name must contain a letter or digit, and may have at most three accents on any one letter.")
	}
	return nil
}

// setLogin gives an account a new password. With c.email it gets that address, too.
func (s *Server) setLogin(r *http.Request, o owner, c credentials) (err error) {
	command, email := &state.SetBoincLogin{Key: o.key}, o.Login.Email
	if c.email != "" {
		email, command.Public = c.emailHash(), c.publicID(o.CrossProject)
	}
	other, found, err := s.findAccount(r, c)
	switch {
	case err != nil:
		return err
	case found && other.key != o.key:
		return deny(errorNotUnique, "Another account has this email address.")
	}
	if command.Login, err = s.seal(r.Context(), o.authenticator, email, c.password); err != nil {
		return err
	}
	if err := s.changeAccount(r.Context(), o.key, command); err != nil {
		return err
	}
	s.limits.guesses.forget(o.Login.Email)
	return nil
}

func (s *Server) changeAccount(ctx context.Context, key task.Key, c state.Command) error {
	if err := s.limits.changes.take(key); err != nil {
		return err
	}
	_, err := s.commit(ctx, c)
	return err
}

// commit returns when a command is durable, or was refused.
func (s *Server) commit(ctx context.Context, c state.Command) (existed bool, err error) {
	result, err := s.Node.Propose(ctx, c)
	if err == nil && result.Answer.Error != nil {
		err = result.Answer.Error
	}
	return result.Answer.Existed, err
}
