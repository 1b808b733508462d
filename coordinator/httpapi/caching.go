package httpapi

import (
	"net/http"
	"strings"
)

// privateWriter keeps shared caches from storing a response, whatever its handler allows.
type privateWriter struct {
	http.ResponseWriter
	started bool
}

func (w *privateWriter) WriteHeader(status int) {
	rules := strings.TrimPrefix(w.Header().Get("Cache-Control"), "public, ")
	if rules == "" {
		rules = "no-cache"
	}
	if rules != "no-store" && !strings.HasPrefix(rules, "private") {
		w.Header().Set("Cache-Control", "private, "+rules)
	}
	w.started = true
	w.ResponseWriter.WriteHeader(status)
}

func (w *privateWriter) Write(p []byte) (int, error) {
	if !w.started {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (w *privateWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
