package desktop

import (
	"context"
	"errors"
	"os"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/page"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

type openCommand struct {
	Link string `arg:"" optional:"" help:"A sheaf://join link from a cluster's /give page. It only fills in a form, which you then confirm." placeholder:"LINK"`
	dataFlag
}

func (c *openCommand) Run(a *app) (err error) {
	var link directory.Link
	if c.Link != "" {
		if link, err = directory.ParseLink(c.Link); err != nil {
			return badUsage(err)
		}
	}
	user, exclusive := page.LoginUser(desktopUser())
	login, err := read(a, c.Data, func(ctx context.Context, dir string) (string, error) {
		return control.AskLogin(ctx, dir, user)
	})
	if err != nil {
		return err
	}
	url, err := pageURL(login, link)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			Page string `json:"page"`
		}{url})
		return nil
	}
	if err := browse(a.Context, url, exclusive); err != nil {
		a.Say("%s", url)
		a.Say("Could not open a browser (%v). Open this one-time login link yourself within a minute.", err)
		return nil
	}
	a.Say("Opened the client's page in your browser.")
	return nil
}

// desktopUser returns the ID of the user whose browser will log in. Under sudo, that is the user who ran sudo.
func desktopUser() int {
	if uid, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && os.Getuid() == 0 {
		return uid
	}
	return os.Getuid()
}

// loginURL matches what a client answers to control.AskLogin.
var loginURL = lazyregexp.New(`^(http://(?:127(?:\.\d+){3}|\[::1\]):\d+/)\?(login=\w+)$`)

// pageURL returns the address that logs the browser in, and shows the link's form if there is a link. The result is
// always a loopback HTTP address without quotes, spaces or backslashes, so it is safe to hand to the system.
func pageURL(login string, link directory.Link) (string, error) {
	parts := loginURL.FindStringSubmatch(login)
	switch {
	case login == "":
		return "", errors.New("this client has no web page: it was started with --page off")
	case parts == nil:
		return "", errors.New("the client gave an invalid address for its page; restart the client")
	case link.Cluster == "":
		return login, nil
	}
	return parts[1] + "join?" + parts[2] + "&" + link.Query(), nil
}
