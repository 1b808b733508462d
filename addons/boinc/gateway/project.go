package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// Paths below a coordinator's address.
const (
	pathScheduler   = "boinc/scheduler"
	pathUpload      = "boinc/file_upload_handler"
	pathDelivery    = "boinc/delivery"
	pathApplication = "boinc/application/"
	pathBlob        = "boinc/blob/"
)

// serveMaster is the first page, followed by the schedulers. The client looks for them in lines of 255 bytes.
func (s *Server) serveMaster(w http.ResponseWriter, r *http.Request) {
	s.API.ServeHTTP(w, r)
	var bases []string
	s.Node.View(func(st *state.State) { bases = s.bases(st) })
	for _, base := range bases {
		fmt.Fprintf(w, "\n<!-- <scheduler>%s%s</scheduler> -->\n", base, pathScheduler)
	}
}

// bases are the addresses of all coordinators, this one's first. A client tries the next when one does not answer.
func (s *Server) bases(st *state.State) []string {
	all := []string{s.URL}
	st.Members.All(func(m *state.Member) {
		base := baseOf(m.URL)
		downgrade := strings.HasPrefix(s.URL, "https:") && !strings.HasPrefix(base, "https:")
		pinned := strings.Contains(m.URL, "#") // clients do not trust its certificate
		if !m.Joining && !downgrade && !pinned && !slices.Contains(all, base) {
			all = append(all, base)
		}
	})
	return all
}

// Whoever accepts the terms of use allows the projects that they name, and no others (V2). Projects are numbered as
// they come, so the number of the last one says which terms somebody saw.

// maxInTerms is how many projects the terms name. Further ones wait for a yes on the account's page.
const maxInTerms = 100

func lastInTerms(st *state.State) task.ProjectID { return min(st.Boinc.LastProject(), maxInTerms) }

func consentTo(last task.ProjectID) state.BoincConsent {
	c := state.BoincConsent{Asked: last}
	for id := range last {
		c.Allow = append(c.Allow, id+1)
	}
	return c
}

// shownTerms identifies the terms that somebody has seen.
type shownTerms struct {
	last        task.ProjectID
	unsandboxed []task.ProjectID // the projects of which they said so
}

func currentTerms(st *state.State) shownTerms {
	terms := shownTerms{last: lastInTerms(st)}
	for _, name := range st.Cluster().BoincApplication.Unsandboxed() {
		if id, _ := st.ProjectByName(name); id <= terms.last {
			terms.unsandboxed = append(terms.unsandboxed, id)
		}
	}
	return terms
}

// String returns the numbers of the projects, such as 7-2-5.
func (t shownTerms) String() string {
	text := fmt.Sprint(t.last)
	for _, id := range t.unsandboxed {
		text += fmt.Sprint("-", id)
	}
	return text
}

func parseTerms(text string) (shownTerms, error) {
	ids, err := parseProjectIDs(strings.SplitN(text, "-", maxInTerms+1))
	if err != nil {
		return shownTerms{}, err
	}
	return shownTerms{ids[0], ids[1:]}, nil
}

// consent returns what somebody agrees to by accepting the terms.
func (t shownTerms) consent(st *state.State) state.BoincConsent {
	now := currentTerms(st)
	c := consentTo(min(t.last, now.last))
	c.Trusted = slices.DeleteFunc(now.unsandboxed, func(id task.ProjectID) bool { return id > t.last || !slices.Contains(t.unsandboxed, id) })
	return c
}

// termsOfUse are paragraphs of plain text. Of a project they have only the name: its description is a stranger's text.
func (s *Server) termsOfUse(st *state.State) []string {
	names := st.Boinc.Names(consentTo(lastInTerms(st)).Allow)
	safety := "All tasks run in a sandbox, and see none of your files and no network. Native programs of projects never run."
	if own := st.Boinc.Names(currentTerms(st).unsandboxed); len(own) > 0 {
		safety = fmt.Sprintf("You let these projects run their own programs without a sandbox: %s. As in any other BOINC project, "+
			"such a program can do whatever BOINC itself can do on your computer. Other projects' tasks run in a sandbox.", strings.Join(own, ", "))
	}
	allowed := "There is no project here yet, so you allow none."
	if len(names) > 0 {
		allowed = fmt.Sprintf("You allow these projects to compute on your computers: %s. You can read about them at %sprojects", strings.Join(names, ", "), s.URL)
	}
	terms := []string{
		allowed,
		"Any other project waits for your yes. You can change your choice at any time at " + s.URL + pathAccount,
		safety,
		"We keep your name, a hash of your email address, your credit, and some facts about your computers, such as system and memory. We send no email. No list shows your name unless you ask for it. You can close your account at any time.",
	}
	for line := range strings.Lines(st.Cluster().Policy.BoincTerms) {
		if line = strings.TrimSpace(line); line != "" {
			terms = append(terms, line)
		}
	}
	return terms
}

// termsForManager joins paragraphs. BOINC Manager takes terms for HTML if anything in them had to be escaped.
func termsForManager(paragraphs []string) string {
	text := strings.Join(paragraphs, "\n\n")
	if strings.ContainsAny(text, `<>&"`) {
		return asHTML(text)
	}
	return text
}

// masterURL is the address to which BOINC Manager should attach, or "" for the address as it was typed. It keeps the typed
// name, which may stand for several coordinators, but insists on HTTPS: BOINC puts http:// before a bare domain.
func (s *Server) masterURL(r *http.Request) string {
	switch {
	case r.TLS != nil:
		return "https://" + r.Host + "/"
	case strings.HasPrefix(s.URL, "https:"): // behind a proxy, which may have replaced the Host header
		return s.URL
	}
	return ""
}

// serveProjectConfig answers the first question of BOINC Manager. That sends its next ones to web_rpc_url_base, which
// therefore says which terms it has shown.
func (s *Server) serveProjectConfig(w http.ResponseWriter, r *http.Request) {
	x := newDocument()
	if err := s.accountsOpen(); err != nil {
		s.denialOf(err).write(x, "project_config")
		x.send(w)
		return
	}
	x.open("project_config")
	if master := cmp.Or(s.MovedURL(), s.masterURL(r)); master != "" {
		x.text("master_url", master)
	}
	x.integer("min_passwd_length", minPassword)
	s.Node.View(func(st *state.State) {
		x.text("name", projectName(st))
		x.text("web_rpc_url_base", fmt.Sprintf("%sboinc/terms/%s/", s.URL, currentTerms(st)))
		if !st.Cluster().Policy.Invites("") {
			x.flag("invite_code_required")
			x.flag("client_account_creation_disabled") // it has no field for the code, and sends people to the site
		}
		x.text("terms_of_use", termsForManager(s.termsOfUse(st)))
	})
	if a := s.application(); a != nil { // by these it warns of a computer that would get no work
		x.open("platforms")
		for _, platform := range a.Platforms() {
			x.open("platform")
			x.text("platform_name", string(platform))
			x.close("platform")
		}
		x.close("platforms")
	}
	x.close("project_config")
	x.send(w)
}
