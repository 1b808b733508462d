package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Limits on trusted sites.
const (
	MaxSites    = 64 // trusted at a time
	MaxSiteName = 80 // characters
)

// TrustedSite is an account whose different machines may confirm each other's results, in jobs that ask for it.
type TrustedSite struct {
	Account task.Key `json:"account"`
	Name    string   `json:"name"`
}

// TrustedSites is the section of the policy that lists the sites, in the order in which they were trusted.
type TrustedSites []TrustedSite

// All returns the sites. The receiver may be nil.
func (s *TrustedSites) All() []TrustedSite {
	if s == nil {
		return []TrustedSite{}
	}
	return *s
}

// SetSite trusts, renames or removes a site. Only an admin may ask.
type SetSite struct {
	Account task.Key `msgpack:"a"`
	Name    string   `msgpack:"n,omitempty"` // "" removes the site
}

// CheckSiteName rejects a name that cannot be shown on one line.
func CheckSiteName(name string) error {
	if name == "" || name != strings.TrimSpace(name) {
		return errors.New("the site's name must not be empty, or start or end with a space")
	}
	return CheckLine("the site's name", name, MaxSiteName)
}

// SiteResults counts the final results that reached their quorum only because one site's machines confirmed each other.
type SiteResults struct {
	Account task.Key `json:"account"`
	Name    string   `json:"name"`
	Results uint64   `json:"results"`           // at all levels; reused results count in the job that computed them
	Removed bool     `json:"removed,omitempty"` // the operator no longer trusts the site
}

// String describes the count in a sentence.
func (r SiteResults) String() string {
	results := quantity.Grouped(r.Results) + " results were"
	if r.Results == 1 {
		results = "1 result was"
	}
	text := fmt.Sprintf("%s confirmed within the site %q, by different machines of account %s.", results, r.Name, r.Account)
	if r.Removed {
		text += " The operator no longer trusts this site."
	}
	return text
}

// AddSiteResults adds counts to a list with one entry per site. Like append, it may modify the list.
func AddSiteResults(list []SiteResults, more ...SiteResults) []SiteResults {
	for _, r := range more {
		i := slices.IndexFunc(list, func(other SiteResults) bool { return other.Account == r.Account })
		if i < 0 {
			list = append(list, r)
			continue
		}
		list[i].Results += r.Results
		list[i].Removed = list[i].Removed || r.Removed
	}
	return list
}

// AnnouncedSite says that an account is a trusted site from now on, or no longer is.
type AnnouncedSite struct {
	Account task.Key `json:"account"`
	Name    string   `json:"name"`
	Trusted bool     `json:"trusted"`
	By      task.Key `json:"by"`
}

// AnnouncedSiteResults follows an AnnouncedRelease, and says how many of the newly final results were confirmed within a
// site.
type AnnouncedSiteResults struct {
	Job     task.JobID `json:"job"`
	Level   uint8      `json:"level"`
	First   uint64     `json:"first"` // the chunk's first task
	Account task.Key   `json:"account"`
	Results uint64     `json:"results"`
}

func (*AnnouncedSite) announces() string        { return "site" }
func (*AnnouncedSiteResults) announces() string { return "site_results" }
