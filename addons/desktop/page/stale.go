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
// successor's projects (V2). Pages of earlier releases name no clusters, and work until the first one is left.
func (s *Page) sameClusters(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		st, shown := s.Machine.Status(), r.PostFormValue("shown")
		hasFirst := len(st.Clusters) > 0 && st.Clusters[0].First
		if shown == clusterIDs(st) || shown == "" && hasFirst {
			next(w, r)
			return
		}
		s.projects(w, r, "Your clusters have changed since that page was loaded. Check the projects below, and choose again.")
	}
}
