package page

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/site/picture"
)

// nowData is what the first page shows.
type nowData struct {
	Asking []string // allowed projects that are waiting for consent to their native programs
	Guests []string // partners' projects that the owner has neither allowed nor denied
	Score  *score
	Cards  []card

	Form  profileForm
	Chart *dayChart
}

// card presents a job with its project, or only a project if the client has not had a task yet.
type card struct {
	Title, Page string
	Project     control.Project
	Running     []control.Task
	Note        string // shown if no task is running
}

const shownProjects = 3 // before the first task

func (s *Page) now(w http.ResponseWriter, r *http.Request, wrong string) {
	st := s.Machine.Status()
	if st.NeedsCluster() {
		http.Redirect(w, r, "/join", http.StatusSeeOther)
		return
	}
	d := s.nowOf(r.Context(), st)
	d.Form.Saved = r.URL.Query().Has("saved")
	s.show(w, "now", wrong, d)
}

func (s *Page) nowOf(ctx context.Context, st control.Status) nowData {
	d := nowData{Score: scoreOf(st), Chart: chartDays(s.Machine.Energy(), time.Now(), latelyDays)}
	d.Form.Listing = st.Listing()

	var projects []control.Project
	if len(st.Tasks) > 0 || !st.Offline {
		projects, _ = s.Machine.Projects(ctx) // without the cluster, their names must do
	}
	for _, p := range projects {
		if p.Allowed && p.AwaitsConsent() && p.Obstacle() == "" { // other projects may ask only on the Projects page
			d.Asking = append(d.Asking, p.Name)
		}
		if st.Rules.Undecided(p) {
			d.Guests = append(d.Guests, p.Name)
		}
	}
	d.Cards = cardsOf(st, projects)
	return d
}

// cardsOf returns a card for each job that the client holds tasks of. Between tasks it returns the latest job, and
// before the first task some allowed projects, so that the page always says what the machine is helping with.
func cardsOf(st control.Status, projects []control.Project) (cards []card) {
	tasks := slices.Clone(st.Tasks)
	if len(tasks) == 0 && st.Latest != nil {
		tasks = append(tasks, *st.Latest)
	}
	byJob := func(a, b control.Task) int {
		return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Job.String(), b.Job.String()))
	}
	slices.SortStableFunc(tasks, byJob) // cards keep their places as tasks come and go
	for i, t := range tasks {
		if i == 0 || byJob(tasks[i-1], t) != 0 {
			c := card{Title: cmp.Or(t.JobName, t.App), Page: t.Page, Project: control.Project{Name: t.Project, About: t.About}, Note: t.Text}
			if at := slices.IndexFunc(projects, func(p control.Project) bool { return p.Name == t.Project && p.Known }); at >= 0 {
				c.Project = projects[at]
			}
			cards = append(cards, c)
		}
		if last := &cards[len(cards)-1]; t.Runs {
			last.Running = append(last.Running, t)
		}
	}
	for _, p := range projects {
		if len(tasks) == 0 && p.Allowed && p.Known && len(cards) < shownProjects {
			cards = append(cards, card{Project: p})
		}
	}
	return cards
}

// picture serves a project's picture, so that the browser never has to contact the cluster.
func (s *Page) picture(w http.ResponseWriter, r *http.Request) {
	servePicture(w, r, r.URL.Query().Get("project"), s.Clusters.Picture)
}

func (s *Page) logo(w http.ResponseWriter, r *http.Request) {
	servePicture(w, r, r.URL.Query().Get("cluster"), s.Clusters.Logo)
}

func servePicture(w http.ResponseWriter, r *http.Request, of string, download func(context.Context, string) ([]byte, string, error)) {
	data, contentType, err := download(r.Context(), of)
	if err == nil && picture.Check(data) == nil { // a small file can describe gigabytes of pixels
		w.Header().Set("Cache-Control", "private, max-age=600")
	} else {
		w.Header().Set("Cache-Control", "private, max-age=60")
		name, _, _ := strings.Cut(of, "@")
		data, contentType = picture.Default(name), "image/png"
	}
	w.Header().Set("Content-Type", contentType)
	_, _ = w.Write(data) // fails only if the browser has gone
}
