package answer_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/answer"
)

// Request.FormValue would copy a multipart body of any size to temporary files, even for a GET request.
func TestQueryLeavesTheBodyUnread(t *testing.T) {
	body := strings.NewReader("--x\r\nContent-Disposition: form-data; name=\"name\"\r\n\r\nbody\r\n--x--\r\n")
	r := httptest.NewRequest("GET", "/v1/jobs?name=query", body)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	if got := answer.Query(r, "name"); got != "query" || int64(body.Len()) != body.Size() {
		t.Errorf("got %q, with %d of %d bytes unread", got, body.Len(), body.Size())
	}
}
