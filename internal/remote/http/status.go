// Package http is the part of net/http that package remote uses. In a browser it is the browser's own fetch: net/http
// brings TLS and certificates along, which would double what a tab has to download.
package http

// Methods and codes of status, as in net/http.
const (
	MethodGet  = "GET"
	MethodHead = "HEAD"
	MethodPost = "POST"
	MethodPut  = "PUT"

	StatusOK                           = 200
	StatusAccepted                     = 202
	StatusNoContent                    = 204
	StatusPartialContent               = 206
	StatusTemporaryRedirect            = 307
	StatusNotFound                     = 404
	StatusProxyAuthRequired            = 407
	StatusRequestEntityTooLarge        = 413
	StatusRequestedRangeNotSatisfiable = 416
	StatusTooManyRequests              = 429
	StatusServiceUnavailable           = 503
)
