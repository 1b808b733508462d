package page

import (
	"net/http"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

func (s *Page) joined(key string) (control.Cluster, bool) {
	for _, k := range s.Machine.Status().Clusters {
		if k.Key() == key {
			return k, true
		}
	}
	return control.Cluster{}, false
}

// askLeave explains what leaving a cluster does, and asks for confirmation.
func (s *Page) askLeave(w http.ResponseWriter, r *http.Request) {
	k, found := s.joined(r.URL.Query().Get("cluster"))
	if !found {
		http.Redirect(w, r, "/projects#clusters", http.StatusSeeOther)
		return
	}
	s.show(w, "leave", "", k)
}

// leave makes the same change as "sheaf client leave CLUSTER", but also accepts the only cluster.
func (s *Page) leave(w http.ResponseWriter, r *http.Request) {
	s.joining.Lock()
	defer s.joining.Unlock()
	k, found := s.joined(r.PostFormValue("cluster"))
	if !found { // after a double click
		http.Redirect(w, r, "/projects#clusters", http.StatusSeeOther)
		return
	}
	change := control.Change{Leave: k.Key(), EvenIfLast: true}
	s.change(w, r, change, "/projects#clusters", func(w http.ResponseWriter, _ *http.Request, wrong string) { s.show(w, "leave", wrong, k) })
}
