package page

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/internal/remote"
)

// Joining takes two clicks by the owner (V2). A link only fills in the address. The first click contacts the cluster to
// list its projects, and the second joins it.

type joinData struct {
	Cluster  string // the address, as typed or suggested
	FromLink bool
	Chosen   []string // projects
	Preset   string   // empty keeps the current limits
	Preview  *steer.Preview
}

// Unknown returns the suggested projects that the cluster does not have.
func (d joinData) Unknown() string {
	known := func(name string) bool { return name == control.All || d.Preview.Has(name) }
	return strings.Join(slices.DeleteFunc(slices.Clone(d.Chosen), known), ", ")
}

// askCluster shows the form for the address. Any website can cause this request, so it must have no effect.
func (s *Page) askCluster(w http.ResponseWriter, r *http.Request) {
	if !r.URL.Query().Has("cluster") {
		s.show(w, "join", "", joinData{})
		return
	}
	link, err := directory.ParseLinkQuery(r.URL.RawQuery)
	s.show(w, "join", sentence(err), joinData{Cluster: link.Cluster, Chosen: link.Projects, FromLink: err == nil})
}

// askProjects contacts the cluster, and shows the form for projects and limits.
func (s *Page) askProjects(w http.ResponseWriter, r *http.Request) {
	d := joinData{Cluster: r.PostFormValue("cluster")}
	addresses, suggested, err := directory.Guess(d.Cluster)
	d.Chosen = slices.DeleteFunc(append(suggested, r.PostForm["project"]...), func(name string) bool { return name == control.All })
	if err == nil {
		err = s.preview(r, &d, addresses)
	}
	if err == nil && len(d.Chosen) == 0 && len(d.Preview.Projects) == 1 {
		d.Chosen = []string{d.Preview.Projects[0].Name}
	}
	for _, preset := range s.Machine.Status().Rules.Presets {
		if preset.Holds {
			d.Preset = preset.Name
		}
	}
	s.show(w, "join", sentence(err), d)
}

// join applies the owner's choices, provided that the address still leads to the cluster that the form described.
func (s *Page) join(w http.ResponseWriter, r *http.Request) {
	d := joinData{Cluster: r.PostFormValue("cluster"), Preset: r.PostFormValue("preset")}
	d.Chosen = r.PostForm["project"]
	s.joining.Lock()
	defer s.joining.Unlock()
	err := s.preview(r, &d, []string{d.Cluster})
	if err == nil && d.Preview.ID.String() != r.PostFormValue("id") {
		d.Chosen = nil
		err = errors.New("a different cluster now answers at this address. Check its projects, and choose again")
	}
	if err == nil {
		err = s.Clusters.Join(r.Context(), d.Preview, d.Chosen, d.Preset)
	}
	if err != nil {
		s.show(w, "join", sentence(err), d)
		return
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// preview sets d.Preview. If the address came from a list, the form carries the list's restrictions along.
func (s *Page) preview(r *http.Request, d *joinData, addresses []string) (err error) {
	e := directory.Entry{URLs: addresses, Key: r.PostFormValue("key")}
	listed := r.PostForm.Has("referrer")
	if listed {
		network, _ := strconv.ParseUint(r.PostFormValue("referrer"), 10, 8)
		e.Referrer = max(remote.Network(network), remote.Internet)
	}
	d.Preview, err = s.Clusters.Preview(r.Context(), e)
	if err != nil && listed {
		d.Cluster = "" // or one more click would treat the refused address as the owner's own
	}
	return err
}

// sentence formats an error for the page. It returns "" for nil.
func sentence(err error) string {
	if err == nil {
		return ""
	}
	text := strings.TrimSuffix(err.Error(), ".") + "."
	if text[0] >= 'a' && text[0] <= 'z' && !strings.HasPrefix(text, "http") {
		return label(text)
	}
	return text
}
