package page

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// isolationData is the result of testing the sandbox.
type isolationData struct {
	sandbox.Protection
	Err error
}

// isolation returns nil if the page has no sandbox to ask.
func (s *Page) isolation(ctx context.Context) *isolationData {
	if s.Protection == nil {
		return nil
	}
	p, err := s.Protection(ctx)
	return &isolationData{p, err}
}
