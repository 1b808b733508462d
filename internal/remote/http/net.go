//go:build !js

package http

import "net/http"

// The types of net/http.
type (
	Client       = http.Client
	Header       = http.Header
	Request      = http.Request
	Response     = http.Response
	RoundTripper = http.RoundTripper
)

// Its values.
var (
	NewRequestWithContext = http.NewRequestWithContext
	NoBody                = http.NoBody
)
