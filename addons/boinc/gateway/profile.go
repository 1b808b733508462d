package gateway

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// This file presents the profiles of the cluster and its projects to BOINC Manager.

const pathNews = "boinc/news.xml"

// The client cuts longer text off, even in the middle of a character.
const (
	maxNameBytes  = 63 // of the project's name in a notice
	maxLabelBytes = 200
)

var lookAlikes = strings.NewReplacer("<", "‹", ">", "›", "& ", "& ", "&", "＆", `"`, "”")

// label makes a name or title safe for BOINC. Escaping is not enough: the client decodes these fields, and writes them
// unescaped into its state file and its replies to the Manager, which shows some as HTML and treats _("…") as markup.
func label(text string, maxBytes int) string {
	return quantity.Clip(lookAlikes.Replace(text), maxBytes)
}

// projectName is the cluster's name. The default differs between clusters, because a client with two projects of the
// same name advises detaching one.
func projectName(st *state.State) string {
	if name := cmp.Or(st.Cluster().Name(), st.Boinc.Origin().Name); name != "" {
		return label(name, maxNameBytes)
	}
	return fmt.Sprintf("Sheaf %.6s", st.Cluster().ID)
}

// app is an entry in the Manager's Application column.
type app struct{ name, friendlyName string }

var defaultApp = app{formats.AppName, "Sheaf sandbox"}

// appOf returns the app for a project's jobs. Only a project with a title has its own, but all these apps run the
// same signed program.
func appOf(st *state.State, project string) app {
	id, ok := st.ProjectByName(project)
	if !ok {
		return defaultApp
	}
	profile := st.Project(id).Profile
	if profile == nil || profile.Title == "" {
		return defaultApp
	}
	return app{formats.AppName + "_" + project, label(profile.Title, maxLabelBytes)}
}

// writeLinks writes the Manager's buttons and feeds. owner is nil for a host that may not see its account's pages.
func (s *Server) writeLinks(x *writer, p *state.Profile, owner *state.BoincAccount) {
	link := func(name, description, url string) {
		x.open("gui_url")
		x.text("name", name)
		x.text("description", label(description, maxLabelBytes))
		x.text("url", url)
		x.close("gui_url")
	}
	x.open("gui_urls")
	if owner != nil {
		link("Your account", "Choose research projects, and see your credit", s.URL+pathAccount)
	}
	link("Research projects", "Who is behind each project, and what came of it", s.URL+"projects")
	if len(p.News) > 0 {
		link("News", p.News[0].Title, s.URL+"news")
	}
	if p.Contact != "" {
		link("Contact", "Contact "+cmp.Or(p.Institution, "the operator"), protocol.ContactURL(p.Contact))
	}
	x.close("gui_urls")

	feed := func(path string, hours int64) {
		x.open("rss_feed")
		x.text("url", s.URL+path)
		x.integer("poll_interval", hours*60*60)
		x.close("rss_feed")
	}
	x.open("rss_feeds")
	if p.LastNews > 0 { // even an empty feed is needed, to withdraw the last item
		feed(pathNews, 1)
	}
	if owner != nil {
		feed(noticesPath(owner), 6)
	}
	x.close("rss_feeds")
}

// serveNews sends the cluster's news as a feed of notices.
func (s *Server) serveNews(w http.ResponseWriter, _ *http.Request) {
	var news []protocol.NewsItem
	s.Node.View(func(st *state.State) { news = st.Cluster().Profile.News })
	var items []feedItem
	for _, item := range news {
		anchor := fmt.Sprint("news-", item.ID)
		items = append(items, feedItem{guid: anchor, title: item.Title, text: item.Text, since: item.Posted, page: "news#" + anchor})
	}
	s.sendFeed(w, "News", items)
}

// asHTML converts plain text for a notice or the terms of use.
func asHTML(text string) string { return strings.ReplaceAll(html.EscapeString(text), "\n", "<br>") }

// image is a picture for the Manager's Simple View, which looks for it under a fixed name.
type image struct {
	*state.Picture
	name, path string
}

const maxImages = 10 // in a reply

// imagesOf returns the cluster's logo, and the pictures of the projects that a host has jobs of.
func imagesOf(st *state.State, held []string, assigned []job) (images []image) {
	if logo := st.Cluster().Profile.Logo; logo != nil {
		images = append(images, image{logo, "stat_icon", protocol.PathLogo}, image{logo, "slideshow_00", protocol.PathLogo})
	}
	var shown []task.ProjectID
	add := func(jobName string) {
		project, _, _ := strings.Cut(jobName, "_")
		id, ok := st.ProjectByName(project)
		if !ok || st.Project(id).Picture == nil || slices.Contains(shown, id) || len(images) == maxImages {
			return
		}
		if a := appOf(st, project); a != defaultApp {
			shown = append(shown, id)
			images = append(images, image{st.Project(id).Picture, "slideshow_" + a.name + "_00", protocol.PicturePath(project)})
		}
	}
	for _, name := range held {
		add(name)
	}
	for i := range assigned {
		add(assigned[i].name)
	}
	return images
}

// writeImages must be part of every reply, because the client deletes the images that a reply omits.
func (s *Server) writeImages(x *writer, images []image, bases []string) {
	if len(images) == 0 {
		return
	}
	for i, img := range images {
		if slices.ContainsFunc(images[:i], func(earlier image) bool { return earlier.Digest == img.Digest }) {
			continue
		}
		x.open("file_info")
		x.text("name", img.fileName())
		x.text("md5_cksum", string(s.md5Of(img.Picture)))
		x.integer("nbytes", int64(len(img.File)))
		x.urls("download_url", bases, strings.TrimPrefix(img.path, "/"))
		x.close("file_info")
	}
	x.open("project_files")
	for _, img := range images {
		fileRef{name: img.fileName(), openName: img.name}.write(x)
	}
	x.close("project_files")
}

func (img image) fileName() string { return "picture_" + img.Digest.String() }

func (s *Server) md5Of(p *state.Picture) formats.MD5 {
	m, ok := s.modules.Get(p.Digest)
	if !ok {
		m.size = int64(len(p.File))
		m.md5, _ = formats.SumMD5(bytes.NewReader(p.File)) // reading from memory cannot fail
		s.modules.Put(p.Digest, m, 1)
	}
	return m.md5
}
