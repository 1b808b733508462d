package httpapi

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/download"
)

// piped sends the body of an answer through a connection.
type piped struct {
	http.ResponseWriter
	net.Conn
}

func (p piped) Write(b []byte) (int, error) { return p.Conn.Write(b) }

func TestADownloadEndsWhenNobodyReads(t *testing.T) {
	offer, err := download.Running()
	if err != nil {
		t.Fatal(err)
	}
	defer offer.Close()
	catalog, err := offer.Catalog()
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer there.Close()
		s, r, began := &Server{cfg: Config{Downloads: offer}}, httptest.NewRequest("GET", "/", nil), time.Now()
		r.SetPathValue("name", catalog.Files[0].Name)
		if err := s.serveDownload(piped{httptest.NewRecorder(), here}, r); err != nil || time.Since(began) != stallTimeout {
			t.Errorf("it ended after %v: %v", time.Since(began), err)
		}
	})
}
