package site

import (
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/picture"
	"github.com/sheafgrid/sheaf/protocol"
)

// servePicture sends a project's picture. Browsers must revalidate it, so that a removed picture disappears at once.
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
	tag := `"` + project.PictureDigest().String() + `"`
	w.Header().Set("ETag", tag)
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	switch {
	case strings.Contains(r.Header.Get("If-None-Match"), tag):
		w.WriteHeader(http.StatusNotModified)
	case project.Picture == nil:
		answer.Send(w, http.StatusOK, "image/png", "no-cache", picture.Default(name))
	default:
		answer.Send(w, http.StatusOK, protocol.PictureType(project.Picture.File), "no-cache", project.Picture.File)
	}
	return nil
}
