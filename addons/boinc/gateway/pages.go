package gateway

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/addons/site/content"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// maxHostsShown is how many of an account's hosts its page lists.
const maxHostsShown = 200

// submission carries out a form on the leader, and returns the account's page. With an error that page may still be
// there to show it; else the form comes back.
type submission func(r *http.Request, form url.Values) (*web.BoincAccount, error)

// serveForm shows an empty form, from this node's own state.
func (s *Server) serveForm(kind web.BoincFormKind) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { s.sendForm(w, kind, nil, s.accountsOpen()) }
}

// sendForm shows a form with what was entered, secrets left out.
func (s *Server) sendForm(w http.ResponseWriter, kind web.BoincFormKind, entered url.Values, problem error) {
	page, status := web.BoincForm{Kind: kind, Email: entered.Get("email"), Name: entered.Get("name"), MinPassword: minPassword}, http.StatusOK
	if problem != nil {
		d := s.denialOf(problem)
		page.Problem, status = d.text, d.status()
	}
	if kind == web.BoincSignUp {
		s.Node.View(func(st *state.State) {
			page.Terms, page.TermsID, page.ByInvitation = s.termsOfUse(st), currentTerms(st).String(), !st.Cluster().Policy.Invites("")
		})
	}
	s.SendPage(w, status, func(top web.Top) web.Page { page.Top = top; return page })
}

func (s *Server) serveSubmission(kind web.BoincFormKind, submit submission) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var entered url.Values
		err := s.formAtLeader(w, r, func(form url.Values) error {
			page, err := submit(r, form)
			if page == nil {
				entered = form
				return err
			}
			status := http.StatusOK
			if err != nil {
				d := s.denialOf(err)
				page.Problem, page.Done, status = d.text, "", d.status()
			}
			s.SendPage(w, status, func(top web.Top) web.Page { page.Top = top; return *page })
			return nil
		})
		if err != nil {
			s.sendForm(w, kind, entered, err)
		}
	}
}

// typedCredentials hashes a password as BOINC's programs do.
func typedCredentials(form url.Values) (c credentials, err error) {
	c.email, err = parseEmail(form.Get("email"))
	c.password = md5.Sum([]byte(form.Get("password") + c.email))
	return c, err
}

func newCredentials(form url.Values) (credentials, error) {
	if utf8.RuneCountInString(form.Get("password")) < minPassword {
		return credentials{}, deny(errorPassword, "A password needs at least %d characters.", minPassword)
	}
	return typedCredentials(form)
}

func (s *Server) submitSignUp(r *http.Request, form url.Values) (_ *web.BoincAccount, err error) {
	q := signUp{name: UserName(form.Get("name")), invitation: strings.TrimSpace(form.Get("invitation"))}
	if q.credentials, err = newCredentials(form); err != nil {
		return nil, err
	}
	if !form.Has("terms") {
		return nil, errNoConsent
	}
	if q.terms, err = parseTerms(form.Get("terms")); err != nil {
		return nil, err
	}
	o, err := s.createAccount(r, q)
	return s.welcome(o, "Your account is ready.", err)
}

func (s *Server) submitPassword(r *http.Request, form url.Values) (*web.BoincAccount, error) {
	c, err := newCredentials(form)
	if err != nil {
		return nil, err
	}
	o, err := s.ownerOf(form.Get("auth"))
	if err == nil {
		err = s.setLogin(r, o, c)
	}
	if err == nil {
		o, err = s.ownerOf(form.Get("auth")) // with the new login, on which a pass depends
	}
	return s.welcome(o, "From now on, log in with this email address and password. Your weak account key has changed, so update any computers that use it.", err)
}

// submitKey logs in with an account key. BOINC Manager sends the browser here when it has made an account.
func (s *Server) submitKey(_ *http.Request, form url.Values) (*web.BoincAccount, error) {
	o, err := s.ownerOf(form.Get("auth"))
	return s.welcome(o, "", err)
}

func (s *Server) submitLogIn(r *http.Request, form url.Values) (*web.BoincAccount, error) {
	c, err := typedCredentials(form)
	if err != nil {
		return nil, err
	}
	o, err := s.logIn(r, c)
	return s.welcome(o, "", err)
}

// welcome is the page for somebody who has just logged in, unless that failed.
func (s *Server) welcome(o owner, done string, failed error) (*web.BoincAccount, error) {
	if failed != nil {
		return nil, failed
	}
	page := s.accountPage(o.Account, s.newPass(o), done)
	page.AccountKey, page.WeakKey = o.authenticator.Text(), newWeakKey(o).text()
	return page, nil
}

// submitAccount takes the log-in, and the forms of the account's page.
func (s *Server) submitAccount(r *http.Request, form url.Values) (*web.BoincAccount, error) {
	switch {
	case form.Has("auth"):
		return s.submitKey(r, form)
	case !form.Has("pass"):
		return s.submitLogIn(r, form)
	}
	o, err := s.holderOf(form.Get("pass"))
	if err != nil {
		return nil, err
	}
	var c state.Command
	var done string
	switch form.Get("change") {
	case "projects":
		c, err = chosenProjects(o.key, form)
		done = "Your choice is saved. It applies to all tasks that your computers get from now on."
	case "listing":
		c, err = s.chosenListing(o, form)
		done = "Your name and listing are saved."
	case "close":
		c = &state.CloseBoincAccount{Key: o.key}
		if !form.Has("sure") {
			err = deny(errorOther, "Your account was not closed. To close it, tick the confirmation box.")
		}
	default:
		err = deny(errorOther, "The form does not say what to change.")
	}
	if err == nil {
		err = s.changeAccount(r.Context(), o.key, c)
	}
	return s.accountPage(o.Account, form.Get("pass"), done), err
}

func chosenProjects(key task.Key, form url.Values) (_ state.Command, err error) {
	var consent state.BoincConsent
	if consent.Asked, err = parseProjectID(form.Get("shown")); err != nil {
		return nil, err
	}
	if consent.Allow, err = parseProjectIDs(form["allow"]); err != nil {
		return nil, err
	}
	for _, id := range consent.Allow {
		if form.Has(fmt.Sprint("trust-", id)) {
			consent.Trusted = append(consent.Trusted, id)
		}
	}
	slices.Sort(consent.Allow)
	return &state.ChangeBoincAccount{Key: key, Consent: &consent}, nil
}

func (s *Server) chosenListing(o owner, form url.Values) (state.Command, error) {
	c := &state.ChangeBoincAccount{Key: o.key, Name: UserName(form.Get("name")), Listing: &state.BoincListing{Listed: form.Has("listed")}}
	team, name, err := content.ParseTeam(strings.TrimSpace(form.Get("team")))
	if err != nil && c.Listing.Listed {
		return nil, deny(errorName, "A team name can have up to %d printable characters, and needs a letter or a digit.", protocol.MaxNameLength)
	}
	s.Node.View(func(st *state.State) {
		// An imported account can be in a team without being listed, and may stay there.
		if a := st.Account(o.Account); c.Listing.Listed || a.Listed == "" && a.Team == team {
			c.Listing.Team, c.Listing.TeamName = team, name
		}
	})
	return c, checkUserName(c.Name)
}

func (s *Server) accountPage(id task.AccountID, pass, done string) *web.BoincAccount {
	page, now := &web.BoincAccount{Closed: true}, s.Node.Now()
	s.Node.View(func(st *state.State) {
		b, ok := st.Boinc.ByID(id)
		if !ok {
			return
		}
		a, credit := st.Account(id), userCredit(st, b, st.Boinc.Credit(id))
		*page = web.BoincAccount{
			Pass: pass, Done: done, Name: a.Name, Listed: a.Listed != "", Team: st.Registry.TeamName(a.Team), PublicID: b.Public,
			Credit: cobblestones(credit.Total), Recent: cobblestones(credit.Recent), Imported: cobblestones(b.Imported.Total),
			LastProject: min(st.Boinc.LastProject(), b.Asked+maxInTerms),
		}
		if a.Ban.Holds(now) {
			page.BannedUntil, page.BanReason = a.Ban.Until, a.Ban.Reason
		}
		for id := page.LastProject; id > 0; id-- {
			_, allowed := slices.BinarySearch(b.Allow, id)
			p := st.Project(id)
			page.Projects = append(page.Projects, web.BoincProject{
				ID: id, Name: p.Name, Title: p.Profile.Sanitized().Title, Description: p.Description, Allowed: allowed, New: id > b.Asked,
				Unsandboxed: slices.Contains(st.Cluster().BoincApplication.Unsandboxed(), p.Name), Trusted: slices.Contains(b.Trusted, id),
			})
		}
		st.Boinc.Hosts(id, func(id task.HostID, c state.BoincCredit) {
			h := st.Host(id)
			page.Hosts = append(page.Hosts, web.BoincHost{Name: h.Name, System: h.Facts.OS + "/" + h.Facts.Arch, Seen: h.Seen, Valid: h.Valid, Credit: cobblestones(hostCredit(st, id, c).Total)})
			page.Valid += h.Valid
		})
	})
	page.MovedURL = s.MovedURL()
	slices.SortStableFunc(page.Hosts, func(a, b web.BoincHost) int { return cmp.Compare(b.Seen, a.Seen) })
	page.Computers, page.Hosts = len(page.Hosts), page.Hosts[:min(len(page.Hosts), maxHostsShown)]
	return page
}
