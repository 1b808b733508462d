package trial

import (
	"io"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// ImageUse describes a single run, so that its image gets the version that it would get in a job.
func ImageUse(q *sandbox.Request, version int) image.Use {
	use := image.Use{Version: version, Args: q.Args, SetsHome: q.Setup.Sets("HOME")}
	for _, file := range q.Inputs {
		in := image.Input{Path: file.Path}
		if file.Content != nil {
			in.Digest = func() task.Digest {
				_, digest, _ := hashing.Read(io.NewSectionReader(file.Content, 0, file.Size)) // the run reports errors
				return digest
			}
		}
		use.Inputs = append(use.Inputs, in)
	}
	return use
}
