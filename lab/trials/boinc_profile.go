package trials

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/lab/boinctest"
)

// profile checks that BOINC's client shows the profiles and the news. Their text tries to close the elements that the
// client stores it in, so it must also survive a restart.
func (s *boincStory) profile() {
	s.write("logo.png", picture.Default("logo"))
	s.asOperator("operator", "profile", "--name", "Café & Grid </project>", "--contact", "grid@example.org", "--logo", "logo.png")
	s.asOperator("operator", "news", "add", "First </title> paper", "--text", "Thanks ]]> <b>all")
	s.asPublisher("project", "create", "examples", "--title", "Counting </app> primes")
	s.begin()
	s.quit()
	must(s.client.EnableFeeds())
	must(s.client.Start(s.Context))
	s.update("Scheduler request completed")
	s.seeProfile()
	s.restart()
	s.seeProfile()
	s.audit()
}

func (s *boincStory) seeProfile() {
	ask := func(option string) string {
		out, _ := s.client.Command(s.Context, option) // a failure shows as missing text
		return out
	}
	s.until("the news and the logo", func() bool {
		icon := s.file(boinctest.Text(s.file("projects/*/stat_icon"), "soft_link")) // as BOINC Manager finds it
		return strings.Contains(ask("--get_notices"), "Thanks") && picture.Check(icon) == nil
	})
	shown := ask("--get_project_status") + ask("--get_notices") + string(s.file("client_state.xml")) + string(s.file("notices/archive_*news*"))
	for _, want := range []string{"name: Café & Grid ‹/project›", "mailto:grid@example.org", "First ‹/title› paper", "Thanks ]]&gt; &lt;b&gt;all", "Counting ‹/app› primes"} {
		if !strings.Contains(shown, want) {
			s.problem("the client does not have %q", want)
		}
	}
}

// files are those in the first client's directory that match a pattern.
func (s *boincStory) files(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(s.client.Dir, pattern)) // a malformed pattern matches nothing
	return paths
}

// file returns the contents of the only file in the first client's directory that matches a pattern, or nil.
func (s *boincStory) file(pattern string) []byte {
	files := s.files(pattern)
	if len(files) != 1 {
		return nil
	}
	text, _ := os.ReadFile(files[0])
	return text
}
