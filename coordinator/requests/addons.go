package requests

import (
	"context"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Checks validate the formats that only add-ons understand. A request is refused if it needs a check that is nil.
type Checks struct {
	Content Content

	// Image decodes and validates the manifest of a container image.
	Image func(manifest []byte) (Image, error)

	// BOINC returns the programs of an application's list, or the reason why it cannot replace the current list.
	BOINC func(context.Context, *protocol.BOINCApplication) ([]task.Digest, error)
}

// Content checks the profiles, news and pictures that the website shows. Its methods normalize text in place, and
// return refusals.
type Content interface {
	Cluster(*protocol.SetProfile) error
	Project(*protocol.SetProjectProfile) error
	News(*protocol.NewsItem) error
	Picture(file []byte) error
}

// Image is the manifest of a container image.
type Image interface {
	Meter() uint16
	Needs() *task.Image
}

func unsupported(what string) error {
	return protocol.Refuse(protocol.CodeInvalid, "this coordinator was built without support for %s; ask its operator to run the complete sheaf program", what)
}

func (c *checker) imageMeter(manifest []byte) (uint16, error) {
	if c.Checks.Image == nil {
		return 0, unsupported("container images")
	}
	m, err := c.Checks.Image(manifest)
	if err != nil {
		return 0, err
	}
	return m.Meter(), nil
}
