package trials

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/lab/boinctest"
)

// profile checks that BOINC's client shows the profiles and the news. Their text tries to close the elements that the
// client stores it in, so it must also survive a restart.
func (s *boincStory) profile(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(s.Dir, "logo.png"), picture.Default("logo"), 0o644); err != nil {
		return err
	}
	operator := "--account=" + filepath.Join(s.Coordinators[0].Name, "operator.key")
	for _, args := range [][]string{
		{"operator", "profile", "--name", "Café & Grid </project>", "--contact", "grid@example.org", "--logo", "logo.png", operator},
		{"operator", "news", "add", "First </title> paper", "--text", "Thanks ]]> <b>all", operator},
		{"project", "create", "examples", "--title", "Counting </app> primes", "--account=publisher.key"},
	} {
		if _, err := s.Command(ctx, append(args, "--server", s.servers())...); err != nil {
			return err
		}
	}
	key, job, err := s.begin(ctx)
	if err != nil {
		return err
	}
	v := &volunteer{boincStory: s, client: s.clients[0], key: key}
	for _, step := range []func(context.Context) error{v.quit, v.startWithFeeds, v.seeProfile, v.restart, v.seeProfile} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return s.audit(ctx, nil, job)
}

func (v *volunteer) startWithFeeds(ctx context.Context) error {
	if err := v.client.EnableFeeds(); err != nil {
		return err
	}
	if err := v.client.Start(ctx); err != nil {
		return err
	}
	return v.do(ctx, "Scheduler request completed", "--project", v.address(), "update")
}

func (v *volunteer) seeProfile(ctx context.Context) error {
	ask := func(option string) string {
		out, _ := v.client.Command(ctx, option) // a failure shows as missing text
		return out
	}
	err := v.until(ctx, "the news and the logo", func() bool {
		return strings.Contains(ask("--get_notices"), "Thanks") && picture.Check(v.icon()) == nil
	})
	if err != nil {
		return err
	}
	shown := ask("--get_project_status") + ask("--get_notices") + string(v.file("client_state.xml")) + string(v.file("notices/archive_*news*"))
	for _, want := range []string{"name: Café & Grid ‹/project›", "mailto:grid@example.org", "First ‹/title› paper", "Thanks ]]&gt; &lt;b&gt;all", "Counting ‹/app› primes"} {
		if strings.Contains(shown, want) {
			v.Say("The client has %q", want)
		} else {
			v.problem("the client does not have %q", want)
		}
	}
	return nil
}

// icon returns the project's icon as BOINC Manager finds it, or nil.
func (v *volunteer) icon() []byte {
	return v.file(boinctest.Text(v.file("projects/*/stat_icon"), "soft_link"))
}

// file returns the contents of the only file in the client's directory that matches a pattern, or nil.
func (v *volunteer) file(pattern string) []byte {
	files, _ := filepath.Glob(filepath.Join(v.client.Dir, pattern))
	if len(files) != 1 {
		return nil
	}
	text, _ := os.ReadFile(files[0])
	return text
}
