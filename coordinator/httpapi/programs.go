package httpapi

import (
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
)

// newestMeter is protocol.ClusterView.NewestMeter. Version 2 of a cluster brought contract w2. It goes by
// the members, because a new cluster takes a moment to raise its version.
func (v view) newestMeter() uint16 {
	newest := wasm.NewestMeter
	v.Members.All(func(m *state.Member) {
		if max(m.Knows(), v.Version()) < 2 {
			newest = 0
		}
	})
	return newest
}

// programView lists no meters for a project or a program that is not there.
func (s *Server) programView(r *http.Request) (any, error) {
	digest, err := digestInPath(r)
	if err != nil {
		return nil, err
	}
	out := protocol.ProgramView{Meters: []uint16{}}
	s.view(func(v view) {
		project, _ := v.ProjectByName(r.PathValue("project"))
		for meter := wasm.BaseMeter; meter <= wasm.NewestMeter; meter++ {
			if v.Published(project, digest, meter) {
				out.Meters = append(out.Meters, meter)
			}
		}
	})
	return out, nil
}
