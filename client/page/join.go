package page

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/joinlink"
	"github.com/sheafgrid/sheaf/client/steer"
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

// Chose reports whether a project's box is ticked.
func (d joinData) Chose(project string) bool { return slices.Contains(d.Chosen, project) }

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
	link, err := joinlink.ParseQuery(r.URL.RawQuery)
	s.show(w, "join", sentence(err), joinData{Cluster: link.Cluster, Chosen: link.Projects, FromLink: err == nil})
}

// askProjects contacts the cluster, and shows the form for projects and limits.
func (s *Page) askProjects(w http.ResponseWriter, r *http.Request) {
	d := joinData{Cluster: r.PostFormValue("cluster")}
	addresses, suggested, err := joinlink.Guess(d.Cluster)
	d.Chosen = slices.DeleteFunc(append(suggested, r.PostForm["project"]...), func(name string) bool { return name == control.All })
	if err == nil {
		d.Preview, err = s.Clusters.Preview(r.Context(), addresses)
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
	refused := func(wrong string) { s.show(w, "join", wrong, d) }
	s.joining.Lock()
	defer s.joining.Unlock()
	var err error
	if d.Preview, err = s.Clusters.Preview(r.Context(), []string{d.Cluster}); err != nil {
		refused(sentence(err))
		return
	}
	if d.Preview.ID.String() != r.PostFormValue("id") {
		d.Chosen = nil
		refused("A different cluster now answers at this address. Check its projects, and choose again.")
		return
	}
	change, err := d.Preview.Accept(d.Chosen)
	if err != nil {
		refused(sentence(err))
		return
	}
	change.Preset = d.Preset
	s.change(w, r, change, "/", refused)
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
