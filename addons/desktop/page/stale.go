package page

import (
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

// clusterIDs identifies the clusters whose projects a page shows.
func clusterIDs(st control.Status) string {
	ids := make([]string, len(st.Clusters))
	for i, k := range st.Clusters {
		ids[i] = k.ID.String()
	}
	return strings.Join(ids, ".")
}

// sameClusters refuses a form from a page that showed other clusters, because its project names may now mean a
// successor's projects (V2). The next handler finds the form parsed.
func (s *Page) sameClusters(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.PostFormValue("shown") == clusterIDs(s.Machine.Status()) {
			next(w, r)
			return
		}
		s.projects(w, r, "Your clusters have changed since that page was loaded. Check the projects below, and choose again.")
	}
}
