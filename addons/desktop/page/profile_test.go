package page_test

import (
	"bytes"
	"context"
	"image"
	"image/png"
	"net/http"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/page"
	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestNameAndTeam(t *testing.T) {
	l := newLab(t)
	c := l.run(t, t.TempDir())
	_, base, browser := open(t, c)
	listed := func(want string) {
		l.WaitFor("the listing "+want, func() bool {
			l := c.Status().Listing()
			return l.Name+"/"+l.Team == want
		})
	}
	contains(t, post(t, browser, base+"/profile", own, "name=Ada", http.StatusUnprocessableEntity), "no cluster yet")
	post(t, browser, base+"/join/confirm", own, l.confirm+"&project=stars", http.StatusOK)
	l.WaitFor("the client to enroll", func() bool { return c.Status().Enrolled })

	post(t, browser, base+"/profile", "cross-site", "name=Eve", http.StatusForbidden)
	for _, name := range []string{"", "a%1Bb", strings.Repeat("a", 65)} {
		contains(t, post(t, browser, base+"/profile", own, "team=Club&name="+name, http.StatusUnprocessableEntity), `value="Club"`)
	}
	post(t, browser, base+"/profile", own, "name=<i>Ada&team=Physics+Club", http.StatusOK)
	listed("<i>Ada/Physics Club")
	_, body := get(t, browser, base)
	contains(t, body, "<bdi>&lt;i&gt;Ada", "/teams/physics-club", "1 member", "Finds &lt;b&gt;pulsars", `src="/picture?project=stars"`)
	post(t, browser, base+"/profile", own, "name=Ada&team=Physics+Club&hide=", http.StatusOK)
	listed("/")
}

func TestPictureOfUnknownClusterIsNotFetched(t *testing.T) {
	l := new(lab)
	_, base, browser := open(t, l.run(t, t.TempDir()))
	_, body := get(t, browser, base+"/picture?project=stars@other.example")
	if body != string(picture.Default("stars")) || l.requests.Load() > 0 {
		t.Errorf("got %d bytes after %d requests, want the default picture", len(body), l.requests.Load())
	}
}

// hugePictures stands for a cluster that skips the check of its pictures.
type hugePictures struct{ page.Clusters }

func (hugePictures) Picture(context.Context, string) ([]byte, string, error) {
	var file bytes.Buffer
	err := png.Encode(&file, image.NewGray(image.Rect(0, 0, 30000, 1)))
	return file.Bytes(), "image/png", err
}

func TestHugePictureDoesNotReachTheBrowser(t *testing.T) {
	p, base, browser := open(t, new(lab).run(t, t.TempDir()))
	p.Clusters = hugePictures{}
	if _, body := get(t, browser, base+"/picture?project=stars"); body != string(picture.Default("stars")) {
		t.Errorf("got %d bytes, want the default picture", len(body))
	}
}

func TestClusterNameAppearsBesideItsAddress(t *testing.T) {
	l, logo := newLab(t), picture.Default("logo")
	admin := l.Operator()
	admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new("<i>Grid"), Contact: new("grid@example.org"), Logo: logo})
	admin.Do(protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{Title: "<i>News"}})
	admin.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "tides"})
	admin.Do(protocol.PurposeSetProjectProfile, protocol.SetProjectProfile{Project: "tides", Title: new("<i>Tides"), AddLink: &protocol.Link{URL: "https://example.org/paper"}})
	c := l.run(t, t.TempDir())
	_, base, browser := open(t, c)
	contains(t, post(t, browser, base+"/join", own, l.address, http.StatusOK), "join <b>"+l.URLs()[0], "&lt;i&gt;Grid", "<b>tides</b>", "&lt;i&gt;Tides")
	post(t, browser, base+"/join/confirm", own, l.confirm+"&project=tides", http.StatusOK)
	l.WaitFor("the profile", func() bool { return c.Status().Clusters[0].Profile != nil })
	_, body := get(t, browser, base+"/")
	contains(t, body, "&lt;i&gt;Grid", "&lt;i&gt;News", `href="mailto:grid@example.org"`, `src="/logo?`)
	_, body = get(t, browser, base+"/projects")
	contains(t, body, "&lt;i&gt;Tides", `href="https://example.org/paper"`)
	if _, body = get(t, browser, base+"/logo?cluster="+c.Status().Clusters[0].Name); body != string(logo) {
		t.Errorf("got %d bytes, want the logo", len(body))
	}
}
