package gateway

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// Account managers act for a volunteer, with the account's key. What has no meaning here is refused by name, so that
// nobody believes a setting to hold that does not.

func writeSuccess(x *writer, tag string) {
	x.open(tag)
	x.flag("success")
	x.close(tag)
}

func (s *Server) getInfoCall(x *writer, _ *http.Request, form url.Values) error {
	o, err := s.ownerOf(form.Get("account_key"))
	if err != nil {
		return err
	}
	x.open("am_get_info_reply")
	x.flag("success")
	s.Node.View(func(st *state.State) {
		a := st.Account(o.Account)
		x.integer("id", userID(st, &o.BoincAccount))
		x.text("name", a.Name)
		x.hash("cpid", o.Public)
		x.integer("create_time", unixTime(a.Created))
		x.integer("teamid", teamID(st, a.Team))
	})
	x.text("weak_auth", newWeakKey(o).text())
	x.integer("has_profile", 0)
	x.integer("send_email", 0)
	x.close("am_get_info_reply")
	return nil
}

// setInfoCall reads all fields before it changes anything.
func (s *Server) setInfoCall(x *writer, r *http.Request, form url.Values) error {
	o, err := s.ownerOf(form.Get("account_key"))
	if err != nil {
		return err
	}
	change := &state.ChangeBoincAccount{Key: o.key, Name: UserName(form.Get("name"))}
	if form.Get("name") != "" {
		err = checkUserName(change.Name)
	}
	if err == nil && form.Get("teamid") != "" { // finding a team reads all teams, also when nothing changes
		err = s.limits.changes.take(o.key)
	}
	if err != nil {
		return err
	}
	login, loginErr := loginIn(form)
	var listingErr error
	s.Node.View(func(st *state.State) { change.Listing, listingErr = listingIn(form, st, st.Account(o.Account)) })
	if err := cmp.Or(refuseUnkept(form), loginErr, listingErr); err != nil {
		return err
	}
	if login != nil {
		err = s.setLogin(r, o, *login)
	}
	if err == nil && (change.Name != "" || change.Listing != nil) {
		err = s.changeAccount(r.Context(), o.key, change)
	}
	if err == nil {
		writeSuccess(x, "am_set_info_reply")
	}
	return err
}

func refuseUnkept(form url.Values) error {
	for _, field := range []string{"country", "postal_code", "url", "global_prefs", "project_prefs", "venue", "show_hosts"} {
		if form.Get(field) != "" {
			return deny(errorOther, "%s cannot be set in this project, so nothing was changed. Send the request without that field.", field)
		}
	}
	if form.Get("send_email") == "1" {
		return deny(errorOther, "This project sends no email, so nothing was changed. Send the request without send_email.")
	}
	return nil
}

// loginIn is the new password, perhaps with a new address; nil if there is none.
func loginIn(form url.Values) (_ *credentials, err error) {
	var c credentials
	switch email, hash := form.Get("email_addr"), form.Get("password_hash"); {
	case email == "" && hash == "":
		return nil, nil
	case hash == "":
		err = deny(errorPassword, "Changing email_addr also requires password_hash, because the hash depends on the address.")
	case email == "":
		c.password, err = parsePasswordHash(hash)
	default:
		c, err = parseCredentials(email, hash)
	}
	return &c, err
}

// listingIn is what the consent to the statistics and the team come to; nil if neither is named.
func listingIn(form url.Values, st *state.State, a *state.Account) (*state.BoincListing, error) {
	was := state.BoincListing{Listed: a.Listed != "", Team: a.Team}
	listing := was
	switch consent, yes := form.Get("consent_name"), form.Get("consent_flag") == "1"; {
	case consent == "STATSEXPORT" && yes:
		listing.Listed = true
	case consent == "STATSEXPORT" && was.Listed:
		listing = state.BoincListing{}
	case consent != "" && consent != "STATSEXPORT" && (consent != "ENROLL" || !yes):
		return nil, deny(errorOther, "Only the STATSEXPORT consent can be changed here. To leave, close the account on the account page.")
	}
	if id := form.Get("teamid"); id != "" {
		listing.Team = teamWithID(st, id)
		switch {
		case listing.Team == "" && id != "0":
			return nil, deny(errorNoAccount, "No team has the id %.20q.", id)
		case listing.Team != "" && !listing.Listed && listing != was:
			return nil, deny(errorNoConsent, "Only a publicly listed account can join a team. Consent to STATSEXPORT first.")
		}
	}
	if listing == was {
		return nil, nil
	}
	if t := st.Boinc.ImportedTeam(listing.Team); t != nil { // it may have no member who knows its spelling
		listing.TeamName = t.Name
	}
	return &listing, nil
}

func teamWithID(st *state.State, id string) string {
	n, _ := strconv.ParseInt(id, 10, 32) // what is no number is no team's
	if t := st.Boinc.TeamByOldID(uint32(n)); t != nil {
		return t.Key
	}
	for key := range st.Registry.TeamKeys() {
		if st.Boinc.ImportedTeam(key) == nil && teamID(st, key) == n {
			return key
		}
	}
	return ""
}

// setHostInfoCall can only set a host's venue, and here all have the default one.
func (s *Server) setHostInfoCall(x *writer, _ *http.Request, form url.Values) error {
	o, err := s.ownerOf(form.Get("account_key"))
	if err != nil {
		return err
	}
	id, _ := strconv.ParseUint(form.Get("hostid"), 10, 31) // 0 is nobody's
	var own bool
	s.Node.View(func(st *state.State) { own = hostNumber(id).of(st, o.Account) != 0 })
	switch {
	case !own:
		return deny(errorNoAccount, "This account has no host with that hostid.")
	case form.Get("venue") != "":
		return deny(errorOther, "This project does not store preferences, so it has no venues. Set preferences in the account manager or in BOINC Manager.")
	}
	writeSuccess(x, "am_set_host_info_reply")
	return nil
}
