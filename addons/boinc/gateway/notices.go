package gateway

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// pathAccount is the page of an account, below a coordinator's address.
const pathAccount = "home.php"

// noticesPath is an account's feed, below a coordinator's address. The scheduler names it in rss_feeds.
func noticesPath(b *state.BoincAccount) string {
	return fmt.Sprintf("notices.php?userid=%d&auth=%s", b.Account, noticesToken(b))
}

// noticesToken opens the feed and nothing else: clients write its address into their logs.
func noticesToken(b *state.BoincAccount) string {
	sum := sha256.Sum256(append([]byte("sheaf boinc notices\x00"), b.Login.Salt[:]...))
	return fmt.Sprintf("%x", sum[:16])
}

// feedItem is one notice. A client shows each guid once.
type feedItem struct {
	guid, title, text string
	since             task.Millis
	page              string // below a coordinator's address
}

// noticesOf has one notice for all projects that wait: strangers may make projects, and could fill every screen.
func noticesOf(st *state.State, b *state.BoincAccount, now task.Millis) (items []feedItem) {
	if first := b.Asked + 1; first <= st.Boinc.LastProject() {
		p := st.Project(first)
		text := fmt.Sprintf("There is a new project, %s. It will not run on your computers until you log in and allow it.", p.Name)
		if first < st.Boinc.LastProject() {
			text += " Other new projects are also waiting for your approval."
		}
		items = append(items, feedItem{fmt.Sprint("project-", first), "A new project is waiting for your approval", text, p.Created, pathAccount})
	}
	if ban := st.Account(b.Account).Ban; ban.Holds(now) {
		text := fmt.Sprintf("Your computers will get no work until %s. Reason: %s", feedTime(ban.Until), ban.Reason)
		items = append(items, feedItem{fmt.Sprint("ban-", unixTime(ban.Since)), "An operator has banned your account", text, ban.Since, pathAccount})
	}
	return items
}

func feedTime(t task.Millis) string { return time.UnixMilli(int64(t)).UTC().Format(http.TimeFormat) }

// serveNotices answers from this node's own state: a notice may come a moment late.
func (s *Server) serveNotices(w http.ResponseWriter, r *http.Request) {
	query, now := r.URL.Query(), s.Node.Now()
	id, _ := strconv.ParseUint(query.Get("userid"), 10, 32) // 0 is nobody's
	var items []feedItem
	var known bool
	s.Node.View(func(st *state.State) {
		b, ok := st.Boinc.ByID(task.AccountID(id))
		if known = ok && subtle.ConstantTimeCompare([]byte(query.Get("auth")), []byte(noticesToken(b))) == 1; known {
			items = noticesOf(st, b, max(now, st.Cluster().Now))
		}
	})
	if !known {
		http.Error(w, "This feed does not belong to any account. BOINC will get the current feed address the next time it contacts the project.", http.StatusNotFound)
		return
	}
	s.sendFeed(w, "Notices for your account", items)
}

func (s *Server) sendFeed(w http.ResponseWriter, description string, items []feedItem) {
	x := newDocument()
	x.raw(`<rss version="2.0">` + "\n")
	x.open("channel")
	s.Node.View(func(st *state.State) { x.text("title", projectName(st)) })
	x.text("link", s.URL)
	x.text("description", description)
	for _, item := range items {
		x.open("item")
		x.text("title", label(item.title, maxLabelBytes))
		x.text("link", s.URL+item.page)
		x.text("guid", fmt.Sprintf("%s-%s", s.Cluster, item.guid))
		x.text("description", asHTML(item.text))
		x.text("pubDate", feedTime(item.since))
		x.close("item")
	}
	x.close("channel")
	x.close("rss")
	x.send(w)
}
