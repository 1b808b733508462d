package web

import (
	"cmp"

	"github.com/sheafgrid/sheaf/protocol"
)

const newsOnOverview = 2 // items

// News is the page with all of the cluster's news.
type News struct{ Top }

// Brand returns the name for the site's header and titles.
func (t Top) Brand() string { return cmp.Or(t.Profile.Name, "Sheaf") }

// Logo returns the address of the cluster's logo, or "". It changes with the logo, since browsers cache icons for days.
func (t Top) Logo() string {
	if t.Profile.Logo.IsZero() {
		return ""
	}
	return protocol.PathLogo + "?v=" + t.Profile.Logo.Short()
}

// LatestNews returns the items that the overview has room for.
func (o Overview) LatestNews() []protocol.NewsItem {
	return o.Profile.News[:min(len(o.Profile.News), newsOnOverview)]
}

// About returns the project's title, people and links.
func (p Project) About() protocol.ProjectProfile { return p.Profile.Sanitized() }

// Title returns what to call the project: its title, or else its name.
func (p Project) Title() string { return cmp.Or(p.About().Title, p.Name) }

// Current returns one of the project's running jobs, or nil if the overview lists none.
func (p Project) Current(now protocol.OverviewView) *protocol.RunningView {
	for _, job := range now.Running {
		if job.Project == p.Name && len(job.Levels) > 0 {
			return &job
		}
	}
	return nil
}

func hostOf(url string) string { return protocol.Link{URL: url}.Host() }
