package gateway

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/addon"
)

func TestMasterURLKeepsTheTypedNameAndHTTPS(t *testing.T) {
	for _, c := range []struct{ advertised, requested, want string }{
		{"https://one.example.org:7710/", "https://grid.example.org:7710/", "https://grid.example.org:7710/"},
		{"https://proxy.example.org/", "http://127.0.0.1:7710/", "https://proxy.example.org/"},
		{"http://127.0.0.1:7710/", "http://localhost:7710/", ""},
	} {
		s := &Server{Config: Config{Core: addon.Core{URL: c.advertised}}}
		if got := s.masterURL(httptest.NewRequest(http.MethodGet, c.requested, nil)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
