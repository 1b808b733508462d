package http

import (
	"context"
	"io"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"syscall/js"

	"github.com/sheafgrid/sheaf/internal/platform/browser"
)

// Header has one value for each name, however that is spelled.
type Header map[string][]string

// Get returns the value of a name, or "".
func (h Header) Get(name string) string {
	for known, values := range h {
		if strings.EqualFold(known, name) {
			return values[0]
		}
	}
	return ""
}

// Set replaces it.
func (h Header) Set(name, value string) {
	h.Del(name)
	h[name] = []string{value}
}

// Del removes it.
func (h Header) Del(name string) {
	maps.DeleteFunc(h, func(known string, _ []string) bool { return strings.EqualFold(known, name) })
}

// Clone returns a copy.
func (h Header) Clone() Header { return maps.Clone(h) }

// Request is a request. Its body is read whole before it is sent: browsers stream none over HTTP/1.
type Request struct {
	Method        string
	URL           *url.URL
	Header        Header
	Body          io.Reader // may be nil
	ContentLength int64

	ctx context.Context
}

// NoBody has no bytes.
var NoBody io.Reader

// NewRequestWithContext makes a request that ends with ctx.
func NewRequestWithContext(ctx context.Context, method, address string, body io.Reader) (*Request, error) {
	u, err := url.Parse(address)
	return &Request{Method: method, URL: u, Header: Header{}, Body: body, ctx: ctx}, err
}

// Context is the request's.
func (r *Request) Context() context.Context { return r.ctx }

// WithContext is a copy with another one.
func (r Request) WithContext(ctx context.Context) *Request {
	r.ctx = ctx
	return &r
}

// Response is an answer. Its body must be closed.
type Response struct {
	Status        string
	StatusCode    int
	Header        Header
	Body          io.ReadCloser
	ContentLength int64 // -1: not known
	Request       *Request
}

// RoundTripper stands in configurations. A browser has no other way than its own.
type RoundTripper interface{}

// Client sends requests without cookies, and follows no redirect.
type Client struct{}

// CloseIdleConnections leaves that to the browser.
func (*Client) CloseIdleConnections() {}

// Do sends a request.
func (*Client) Do(r *Request) (*Response, error) {
	headers := map[string]any{}
	for name, values := range r.Header {
		headers[name] = values[0]
	}
	controller := js.Global().Get("AbortController").New()
	options := map[string]any{
		"method": r.Method, "headers": headers, "signal": controller.Get("signal"),
		"credentials": "omit", "redirect": "error", "cache": "no-store", // the client has a cache of its own
	}
	if r.Body != nil && r.Method != MethodGet {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		options["body"] = browser.Array(b)
	}
	answer, err := browser.Await(r.ctx, js.Global().Call("fetch", r.URL.String(), options))
	if err != nil {
		controller.Call("abort")
		return nil, err
	}
	return response(r, answer, controller), nil
}

func response(r *Request, answer, controller js.Value) *Response {
	code := answer.Get("status").Int()
	resp := &Response{
		StatusCode: code, Status: strings.TrimSpace(strconv.Itoa(code) + " " + answer.Get("statusText").String()),
		Header: Header{}, Body: body{strings.NewReader(""), controller}, ContentLength: -1, Request: r,
	}
	pairs := js.Global().Get("Array").Call("from", answer.Get("headers"))
	for i := range pairs.Length() {
		resp.Header[pairs.Index(i).Index(0).String()] = []string{pairs.Index(i).Index(1).String()}
	}
	if n, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64); err == nil && resp.Header.Get("Content-Encoding") == "" {
		resp.ContentLength = n
	}
	resp.Header.Del("Content-Encoding") // the browser has decoded it
	if stream := answer.Get("body"); !stream.IsNull() {
		resp.Body = body{&browser.Reader{Context: r.ctx, From: stream.Call("getReader")}, controller}
	}
	return resp
}

type body struct {
	io.Reader
	controller js.Value
}

func (b body) Close() error {
	b.controller.Call("abort") // nothing happens if all was read
	return nil
}
