package site

import (
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// servePicture sends a project's picture.
func (s *Site) servePicture(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("project")
	var project state.Project
	s.Node.View(func(v *state.State) {
		if id, ok := v.ProjectByName(name); ok {
			project = *v.Project(id)
		}
	})
	if project.Name == "" {
		return protocol.Refuse(protocol.CodeNotFound, "there is no project named %.80q", name)
	}
	sendPicture(w, r, project.Picture, name)
	return nil
}

func (s *Site) serveLogo(w http.ResponseWriter, r *http.Request) error {
	var logo *state.Picture
	s.Node.View(func(v *state.State) { logo = v.Cluster().Profile.Logo })
	if logo == nil {
		return protocol.Refuse(protocol.CodeNotFound, "this cluster has no logo")
	}
	sendPicture(w, r, logo, "")
	return nil
}

// sendPicture sends p, or the default picture for a name if p is nil. Browsers must revalidate it, so that a removed
// picture disappears at once.
func sendPicture(w http.ResponseWriter, r *http.Request, p *state.Picture, name string) {
	tag := `"` + p.Sum().String() + `"`
	w.Header().Set("ETag", tag)
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	switch {
	case strings.Contains(r.Header.Get("If-None-Match"), tag):
		w.WriteHeader(http.StatusNotModified)
	case p == nil:
		answer.Send(w, http.StatusOK, "image/png", "no-cache", picture.Default(name))
	default:
		answer.Send(w, http.StatusOK, protocol.PictureType(p.File), "no-cache", p.File)
	}
}
