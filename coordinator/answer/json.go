package answer

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Reading returns the value with which a GET request is answered in JSON.
type Reading func(*http.Request) (any, error)

// Plain adapts a function that needs nothing from the request.
func Plain[T any](read func() T) Reading {
	return func(*http.Request) (any, error) { return read(), nil }
}

// JSON returns the handler for a Reading.
func JSON(read Reading) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		v, err := read(r)
		if err != nil {
			return err
		}
		b, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("writing %T: %w", v, err)
		}
		SendCacheable(w, r, append(b, '\n'))
		return nil
	}
}

// SendCacheable writes JSON, or status 304 if the client already has it. Responses to signed requests may hold private data,
// so caches must not store them.
func SendCacheable(w http.ResponseWriter, r *http.Request, b []byte) {
	w.Header().Add("Vary", protocol.HeaderKey)
	status, cache := http.StatusOK, "no-store"
	if !Personal(r) {
		tag := `"` + task.Sum(b).String() + `"`
		w.Header().Set("ETag", tag)
		cache = "no-cache" // may be stored, but must be revalidated
		if known := r.Header.Get("If-None-Match"); known == "*" || strings.Contains(known, tag) {
			status, b = http.StatusNotModified, nil
		}
	}
	Send(w, status, "application/json", cache, b)
}
