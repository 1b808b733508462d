package gateway

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/site/content"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// This file lets a cluster stand in for the BOINC server that it has replaced: under that server's addresses, with its
// IDs, and with its credit. In any other cluster the origin is zero, and none of this has an effect.

// Limits of one part of an import.
const (
	MaxPart       = 500 // records; the largest must fit in one command of the log
	maxSchedulers = 16
	maxOriginText = 1024 // bytes
)

var errMoving = errors.New("the import of the BOINC project is incomplete; run sheaf operator boinc move again")

// Preparers returns the requests that the gateway checks for the leader.
func (s *Server) Preparers() requests.Preparers {
	return requests.Preparers{protocol.PurposeMoveBOINC: requests.Decoded(s.prepareImport)}
}

// prepareImport checks all text, which Apply cannot do, because Unicode tables differ between builds (R3).
func (s *Server) prepareImport(_ context.Context, from requests.Sender, p *state.BoincPart) (state.Command, error) {
	if !from.Admin {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may move a BOINC project here; give an admin's key with --account")
	}
	if err := CheckPart(p); err != nil {
		return nil, requests.Invalid(err)
	}
	if err := checkTrusted(p.Origin, s.application()); err != nil {
		return nil, protocol.Refuse(protocol.CodeConflict, "%v, and publish it with: sheaf operator boinc enable DIR --start-over", err)
	}
	return &state.ImportBoinc{Request: from.Request, Part: *p}, nil
}

// CheckPart returns why a cluster would refuse the text or the size of a part.
func CheckPart(p *state.BoincPart) error {
	o := p.Origin
	if len(p.Teams)+len(p.Accounts)+len(p.Hosts) > MaxPart || len(o.Schedulers) > maxSchedulers || len(o.CodeKey) > maxOriginText {
		return fmt.Errorf("an import can have at most %d records in each part, %d schedulers, and a key of %d bytes", MaxPart, maxSchedulers, maxOriginText)
	}
	err := errors.Join(requests.CheckText("project", o.Project, 64), requests.CheckText("project name", o.Name, maxOriginText))
	for _, path := range append([]string{o.Host, o.Path, o.Upload}, o.Schedulers...) {
		err = errors.Join(err, requests.CheckText("address", path, maxOriginText))
		if isOwnPath(path) {
			return fmt.Errorf("the project uses the path %.80q, which Sheaf needs for itself", path)
		}
	}
	for _, t := range p.Teams {
		if key, _, _ := content.ParseTeam(t.Name); key != t.Key {
			return fmt.Errorf("team %d has an invalid name", t.Imported.ID)
		}
	}
	for _, a := range p.Accounts {
		if checkUserName(a.Name) != nil || a.Login.Cost > maxCost {
			return fmt.Errorf("account %d has an invalid name or login", a.Imported.ID)
		}
	}
	return err
}

// checkTrusted returns an error if the old server's clients would reject an application, which may be nil.
func checkTrusted(o state.BoincOrigin, a *formats.Application) error {
	if a == nil {
		return nil
	}
	if _, _, known := a.KeyFor(o.CodeKey); !known {
		return fmt.Errorf("the BOINC project's clients trust the code-signing key %s, but the application is signed with %s; sign it with the project's own key, code_sign_private",
			formats.PublicKey(o.CodeKey).Fingerprint(), a.Key.Fingerprint())
	}
	return nil
}

// moving reports whether an import has begun but not ended. Some attached clients have no account yet.
func moving(o state.BoincOrigin) bool { return o.Project != "" && !o.Complete }

// MovedURL returns the address of the project that has moved here, or "". Account managers know a project by it.
func (s *Server) MovedURL() string {
	o := s.origin()
	if o.Host == "" {
		return ""
	}
	scheme, _, _ := strings.Cut(s.URL, ":")
	return scheme + "://" + o.Host + o.Path
}

func (s *Server) origin() (o state.BoincOrigin) {
	s.Node.View(func(st *state.State) { o = st.Boinc.Origin() })
	return o
}

// isOwnPath reports whether a path belongs to Sheaf's API. Such requests are frequent, and never need the origin.
func isOwnPath(path string) bool { return strings.HasPrefix(path, "/v1/") }

// renamedPages are the old server's pages that have another name here.
var renamedPages = map[string]string{"": "/", "index.php": "/", "login_form.php": "/" + pathAccount, "create_account_form.php": "/" + pathSignUp}

// fromOldAddress translates a request for one of the old server's addresses, and returns any other unchanged.
func (s *Server) fromOldAddress(r *http.Request) *http.Request {
	if isOwnPath(r.URL.Path) {
		return r
	}
	o, path := s.origin(), r.URL.Path
	switch rest, below := strings.CutPrefix(path, o.Path); {
	case r.Method == http.MethodPost && slices.Contains(o.Schedulers, path):
		path = "/" + pathScheduler
	case r.Method == http.MethodPost && path == o.Upload: // to be refused, or the client would retry for months
		path = "/" + pathUpload
	case o.Path == "":
		return r
	case path+"/" == o.Path:
		path = "/"
	case below && renamedPages[rest] != "":
		path = renamedPages[rest]
	case below && (strings.HasPrefix(rest, "stats/") || strings.HasSuffix(rest, ".php") && !strings.Contains(rest, "/")):
		path = "/" + rest
	default:
		return r
	}
	return withPath(r, path)
}

func withPath(r *http.Request, path string) *http.Request {
	r = r.Clone(r.Context())
	r.URL.Path, r.URL.RawPath = path, ""
	return r
}

// userID returns an account's ID in BOINC.
func userID(st *state.State, b *state.BoincAccount) int64 {
	if b.Imported.ID != 0 {
		return int64(b.Imported.ID)
	}
	return int64(st.Boinc.Origin().LastAccount) + int64(b.Account)
}

// hostNumber is a host's ID in BOINC. It is 0 for a client that has just attached.
type hostNumber uint32

func numberOf(st *state.State, id task.HostID) hostNumber {
	if old := st.Boinc.ImportedHost(st.Host(id).Key); old.ID != 0 {
		return hostNumber(old.ID)
	}
	return hostNumber(st.Boinc.Origin().LastHost) + hostNumber(id)
}

// of returns an account's host with this number, or 0.
func (n hostNumber) of(st *state.State, account task.AccountID) task.HostID {
	last := hostNumber(st.Boinc.Origin().LastHost)
	id := task.HostID(n - last)
	if n <= last {
		id, _, _ = st.HostByKey(st.Boinc.HostByOldID(uint32(n)))
	}
	if id == 0 || int(id) > st.HostCount() || st.Host(id).Account != account {
		return 0
	}
	return id
}

// importedCredit returns the current value of credit from the old server. Its recent part halves in a week.
func importedCredit(st *state.State, i state.Imported) state.BoincCredit {
	weeks := float64(max(0, st.Cluster().Now-st.Boinc.Origin().At)) / float64(7*charter.Day)
	return state.BoincCredit{Total: i.Total, Recent: int64(float64(i.Recent) * math.Exp2(-weeks))}
}

// userCredit adds an account's imported credit to what it has earned here.
func userCredit(st *state.State, b *state.BoincAccount, earned state.BoincCredit) state.BoincCredit {
	earned.Add(importedCredit(st, b.Imported))
	return earned
}

// hostCredit does the same for a host.
func hostCredit(st *state.State, id task.HostID, earned state.BoincCredit) state.BoincCredit {
	earned.Add(importedCredit(st, st.Boinc.ImportedHost(st.Host(id).Key)))
	return earned
}
