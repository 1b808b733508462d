package site

import (
	"net/http"

	"github.com/klauspost/compress/gzhttp"

	"github.com/sheafgrid/sheaf/coordinator/answer"
)

// compressed gzips the responses of a handler for embedded files. It must not be used for pages, because the size of a
// compressed page can reveal its private parts.
func compressed(h answer.Handler) answer.Handler {
	gzipped, _ := gzhttp.NewWrapper(gzhttp.EnableZstd(false)) // the option is valid
	return func(w http.ResponseWriter, r *http.Request) (err error) {
		gzipped(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { err = h(w, r) }))(w, r)
		return err
	}
}
