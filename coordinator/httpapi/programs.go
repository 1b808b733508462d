package httpapi

import (
	"net/http"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
)

// newestMeter is protocol.ClusterView.NewestMeter. Version 2 of a cluster brought contract w2.
func (v view) newestMeter() uint16 {
	if v.Version() < 2 {
		return 0
	}
	return wasm.NewestMeter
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
