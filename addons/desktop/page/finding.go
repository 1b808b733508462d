package page

import (
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/task"
)

type browseData struct {
	List   string // its address, as typed
	Survey *directory.Survey
}

// browse shows the clusters in a list. Each leads to the usual confirmation, askProjects.
func (s *Page) browse(w http.ResponseWriter, r *http.Request) {
	address := r.PostFormValue("list")
	survey, err := s.Clusters.Browse(r.Context(), address)
	s.show(w, "browse", sentence(err), browseData{address, survey})
}

// projectChoice is the data of the template "project-options".
type projectChoice struct {
	Projects []control.Project
	Chosen   []string
}

func chooseFrom(projects []control.Project, chosen []string) projectChoice {
	return projectChoice{projects, chosen}
}

// Chose reports whether a project's box is ticked.
func (c projectChoice) Chose(project string) bool { return slices.Contains(c.Chosen, project) }

// follow answers a closing notice. As with joining, the first click only contacts the successor (V2).
func (s *Page) follow(w http.ResponseWriter, r *http.Request) {
	id, err := task.ParseClusterID(r.PostFormValue("cluster"))
	asks := func(k control.Cluster) bool { return k.ID == id && k.Closing != nil }
	s.joining.Lock()
	defer s.joining.Unlock()
	if err != nil || !slices.ContainsFunc(s.Machine.Status().Clusters, asks) { // as after a double click
		http.Redirect(w, r, "/projects#clusters", http.StatusSeeOther)
		return
	}
	q := control.Follow{Cluster: id, Accept: r.PostFormValue("accept"), Decline: r.PostForm.Has("decline"), Allow: r.PostForm["project"]}
	var refusal error
	if q.Accept != "" || q.Decline {
		_, refusal = s.Clusters.Follow(r.Context(), q)
		if refusal == nil {
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
	}
	succession, err := s.Clusters.Follow(r.Context(), control.Follow{Cluster: id})
	if err != nil {
		s.now(w, r, sentence(err))
		return
	}
	if refusal != nil {
		succession.Suggested = nil // the owner may just have unticked them
	}
	s.show(w, "follow", sentence(refusal), succession)
}
