package httpapi

import (
	"net/http"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
)

// foldersSince is the version of a cluster in which every member knows contract w2.
const foldersSince = 2

// programView answers for unknown projects and programs, too: publishers take "not found" for an older coordinator.
func (s *Server) programView(r *http.Request) (any, error) {
	digest, err := digestInPath(r)
	if err != nil {
		return nil, err
	}
	out := protocol.ProgramView{Meters: []uint16{}, NewestMeter: wasm.NewestMeter}
	s.view(func(v view) {
		if v.Version() < foldersSince {
			out.NewestMeter = wasm.MatrixMeter
		}
		project, _ := v.ProjectByName(r.PathValue("project"))
		for meter := wasm.BaseMeter; meter <= wasm.NewestMeter; meter++ {
			if v.Published(project, digest, meter) {
				out.Meters = append(out.Meters, meter)
			}
		}
	})
	return out, nil
}
