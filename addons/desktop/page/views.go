package page

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

type logData struct {
	Lines       []control.Line
	Diagnostics string
	Isolation   *isolationData
}

type projectData struct {
	Shown    string // see sameClusters
	Projects []control.Project
	Native   []control.Project // those that ask to run native programs, or may already
	Trouble  string            // why the cluster's are not there
	Several  bool              // are allowed, so that weights mean something

	All        string // the name for all projects of the main cluster, which is the successor once the first has closed
	AllAllowed bool
}

func (s *Page) projects(w http.ResponseWriter, r *http.Request, wrong string) {
	st := s.Machine.Status()
	if st.NeedsCluster() {
		http.Redirect(w, r, "/join", http.StatusSeeOther)
		return
	}
	all, err := s.Machine.Projects(r.Context())
	all = slices.DeleteFunc(all, func(p control.Project) bool { return p.Partner }) // they have their own page
	allowed := slices.DeleteFunc(slices.Clone(all), func(p control.Project) bool { return !p.Allowed })
	d := projectData{Projects: all, Several: len(allowed) > 1, All: control.All, AllAllowed: st.Rules.All, Shown: clusterIDs(st)}
	if len(st.Clusters) > 0 && !st.Clusters[0].First {
		d.All = control.Full(control.All, st.Clusters[0].Name)
		d.AllAllowed = slices.Contains(st.Rules.Projects, d.All)
	}
	d.Native = slices.DeleteFunc(slices.Clone(all), func(p control.Project) bool { return p.Request == nil && !p.Native })
	if err != nil {
		d.Trouble = err.Error()
	}
	s.show(w, "projects", wrong, d)
}

var commands = map[string]string{"now": "status", "projects": "projects", "partners": "partners", "browse": "browse URL", "follow": "follow", "limits": "set", "results": "credit", "energy": "energy"}

type energyData struct {
	Total diary.Day
	Days  []energyDay
}

type energyDay struct {
	diary.Day
	Percent int // of the day on which most was taken
}

func energyOf(days []diary.Day) (d energyData) {
	d.Total = diary.Sum(days)
	days = days[:min(len(days), shownDays)]
	most := 1e-9
	for _, one := range days {
		most = max(most, one.Joules)
	}
	for _, one := range days {
		d.Days = append(d.Days, energyDay{one, int(100 * one.Joules / most)})
	}
	return d
}

// view shows a page, along with the reason why a change was refused, if one was.
type view func(w http.ResponseWriter, r *http.Request, wrong string)

func (v view) ServeHTTP(w http.ResponseWriter, r *http.Request) { v(w, r, "") }

// change applies a change, and sends the browser back to a page.
func (s *Page) change(w http.ResponseWriter, r *http.Request, c control.Change, back string, refused view) {
	if err := s.Machine.Change(r.Context(), c); err != nil {
		refused(w, r, err.Error())
		return
	}
	http.Redirect(w, r, back, http.StatusSeeOther)
}

func (s *Page) pause(w http.ResponseWriter, r *http.Request) {
	c := control.Change{Paused: new(true)}
	if text := r.PostFormValue("for"); text != "" {
		d, err := quantity.Duration(text)
		if err != nil || d <= 0 {
			s.now(w, r, "Enter a duration for the pause, such as 1h.")
			return
		}
		c.PausedUntil = new(time.Now().Add(d).UTC().Truncate(time.Second))
	}
	s.change(w, r, c, "/", s.now)
}

func (s *Page) project(w http.ResponseWriter, r *http.Request) {
	c := control.Change{Allow: r.PostForm["allow"], Deny: r.PostForm["deny"]}
	if name := r.PostFormValue("weigh"); name != "" {
		weight, err := strconv.Atoi(cmp.Or(r.PostFormValue("weight"), "0")) // nothing: none of its own
		if err != nil {
			s.projects(w, r, "The weight must be a whole number, such as 3.")
			return
		}
		c.Weights = map[string]int{name: weight}
	}
	s.change(w, r, c, "/projects", s.projects)
}

// native grants or withdraws consent to a project's native programs. It ignores the URL's query, so a link grants
// nothing (V2).
func (s *Page) native(w http.ResponseWriter, r *http.Request) {
	c := control.Change{AllowNative: r.PostForm["allow"], DenyNative: r.PostForm["deny"]}
	s.change(w, r, c, "/projects#native", s.projects)
}
