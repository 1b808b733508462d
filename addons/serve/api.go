package serve

import (
	"cmp"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

var endpoints = []string{"/v1/chat/completions", "/v1/completions", "/v1/embeddings"}

// problem is an error in OpenAI's form.
type problem struct {
	status  int
	Message string `json:"message"`
	Type    string `json:"type,omitempty"`
	Code    string `json:"code"`
	Line    int    `json:"line,omitempty"` // of a batch's file
}

func (p *problem) Error() string { return p.Message }

func refuse(status int, code, format string, args ...any) *problem {
	return &problem{status: status, Message: fmt.Sprintf(format, args...), Type: "invalid_request_error", Code: code}
}

func invalid(format string, args ...any) *problem {
	return refuse(http.StatusBadRequest, "invalid_request", format, args...)
}

func problemOf(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return refuse(http.StatusRequestEntityTooLarge, "too_large", "the request has over %s; divide it", quantity.BytesText(large.Limit))
	}
	return &problem{status: http.StatusInternalServerError, Message: err.Error(), Type: "server_error", Code: "failed"}
}

type fields = map[string]any

func (s *server) handler() http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, maxBody int64, answer func(http.ResponseWriter, *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, maxBody)
			w.Header().Set("Content-Type", "application/json")
			var body any
			err := s.admit(r)
			if err == nil {
				body, err = answer(w, r)
			}
			if err != nil {
				p := problemOf(err)
				w.WriteHeader(p.status)
				body = fields{"error": p}
			}
			if body != nil {
				_ = json.NewEncoder(w).Encode(body) // the caller may have gone
			}
		})
	}
	route("GET /v1/models", 0, s.listModels)
	route("GET /v1/models/{id...}", 0, s.getModel)
	route("POST /v1/files", maxUpload, s.upload)
	route("GET /v1/files", 0, s.listFiles)
	route("GET /v1/files/{id}", 0, s.files.retrieve)
	route("GET /v1/files/{id}/content", 0, s.download)
	route("DELETE /v1/files/{id}", 0, s.deleteFile)
	route("POST /v1/batches", 64<<10, s.createBatch)
	route("GET /v1/batches", 0, s.listBatches)
	route("GET /v1/batches/{id}", 0, s.batches.retrieve)
	route("POST /v1/batches/{id}/cancel", 0, s.cancelBatch)
	for _, path := range endpoints {
		route("POST "+path, maxLine, s.call)
	}
	route("/", 0, func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return nil, refuse(http.StatusNotFound, "unknown_url", "%s %.80s is not supported", r.Method, r.URL.Path)
	})
	return mux
}

func (s *server) admit(r *http.Request) error {
	switch {
	case !isLoopback(r.Host):
		return refuse(http.StatusForbidden, "foreign_host", "the Host header names another machine; use OPENAI_BASE_URL")
	case r.Header["Origin"] != nil:
		return refuse(http.StatusForbidden, "web_page", "web pages may not use this server")
	case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+s.key)) != 1:
		return refuse(http.StatusUnauthorized, "invalid_api_key", "the key is wrong or missing; use the OPENAI_API_KEY that sheaf serve prints")
	}
	return nil
}

func isLoopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func (t *table[T]) retrieve(_ http.ResponseWriter, r *http.Request) (any, error) {
	return t.get(r.PathValue("id"))
}

// page answers a request for a list. The object that it follows may have been deleted.
func (t *table[T]) page(r *http.Request, usual, most int, keep func(T) bool) (any, error) {
	limit, err := strconv.Atoi(cmp.Or(r.FormValue("limit"), strconv.Itoa(usual)))
	if err != nil || limit < 1 || limit > most {
		return nil, invalid("limit must be from 1 to %d", most)
	}
	items := t.matching(keep)
	direction := 1
	if r.FormValue("order") != "asc" {
		slices.Reverse(items)
		direction = -1
	}
	if after := r.FormValue("after"); after != "" {
		items = slices.DeleteFunc(items, func(item T) bool { return cmp.Compare(item.id(), after) != direction })
	}
	n := min(limit, len(items))
	list := fields{"object": "list", "data": items[:n], "has_more": len(items) > n}
	if n > 0 {
		list["first_id"] = items[0].id()
		list["last_id"] = items[n-1].id()
	}
	return list, nil
}

// model returns the offered model that a request means.
func (s *server) model(name string) (string, error) {
	if name == "" && len(s.Model) == 1 {
		return s.Model[0], nil
	}
	if s.queues[name] == nil {
		return "", refuse(http.StatusNotFound, "model_not_found", "the model %.80q is not offered; use %s", name, strings.Join(s.Model, " or "))
	}
	return name, nil
}

func describe(model string) fields {
	return fields{"id": model, "object": "model", "created": 0, "owned_by": "sheaf"}
}

func (s *server) getModel(_ http.ResponseWriter, r *http.Request) (any, error) {
	model, err := s.model(r.PathValue("id"))
	return describe(model), err
}

func (s *server) listModels(http.ResponseWriter, *http.Request) (any, error) {
	var models []fields
	for _, model := range s.Model {
		models = append(models, describe(model))
	}
	return fields{"object": "list", "data": models}, nil
}
