package gateway_test

import (
	"crypto/md5"
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestManagerGetsProfilesAsText(t *testing.T) {
	withProject(t, 1, func(p project) {
		c, logo := p.client("ada"), picture.Default("logo")
		p.wantIn(p.contact(c), "<project_name>Sheaf ", "not project_files", "not news.xml", "not Contact")

		p.operator.Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new("</project> A & B &lt;"), Contact: new("grid@example.org"), Logo: logo})
		p.operator.Do(protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{Title: `<b>_("`, Text: "]]><i>\nTwo"}})
		p.publisher.Do(protocol.PurposeSetProjectProfile, protocol.SetProjectProfile{Project: p.publisher.Project, Title: new("</app>" + strings.Repeat("星", 100))})
		p.publisher.Do(protocol.PurposeSetPicture, protocol.SetPicture{Project: p.publisher.Project, Picture: picture.Default("project")})
		p.publisher.Submit(p.spec(1, 1))
		p.wantIn(p.contact(c), "<project_name>‹/project› A &amp; B ＆lt;<", "mailto:grid@example.org", "boinc/news.xml", "stat_icon", fmt.Sprintf("%x", md5.Sum(logo)),
			"<user_friendly_name>‹/app›星", "星...</user_friendly_name>", "<app_name>sheaf_project-1<", "not <app_name>sheaf<", "slideshow_sheaf_project-1_00")
		p.wantIn(p.contact(c), "slideshow_sheaf_project-1_00") // while the job is held

		_, feed := p.fetch("/boinc/news.xml", nil)
		p.wantIn(feed, "<title>‹b›_(”<", "]]&amp;gt;&amp;lt;i&amp;gt;&lt;br&gt;Two", "/news#news-1")
		_, config := p.fetch("/get_project_config.php", nil)
		p.wantIn(config, "<name>‹/project›")
	})
}
