package directory

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxLength   = 4096 // in bytes
	maxProjects = 32
	usualPort   = "7710"
)

// Link suggests a cluster, and some of its projects.
//
// Any website can hand a link to the client, so a link is only a suggestion. It fills in a form, and cannot express a
// limit or a permission (V2). Parsing one never uses the network.
type Link struct {
	Cluster  string // as protocol.Address formats it
	Projects []string
}

// Query returns the link's parameters in the form that ParseLinkQuery accepts.
func (l Link) Query() string {
	return url.Values{"cluster": {l.Cluster}, "project": l.Projects}.Encode()
}

// ParseLink parses sheaf://join?cluster=URL&project=NAME, with any number of projects.
func ParseLink(text string) (Link, error) {
	target, query, _ := strings.Cut(text, "?")
	if !strings.EqualFold(strings.TrimSuffix(target, "/"), "sheaf://join") { // Windows adds the slash
		return Link{}, errors.New("the link does not begin with sheaf://join; use the link on the cluster's /give page")
	}
	return ParseLinkQuery(query)
}

// ParseLinkQuery parses the part of a link after the question mark. It ignores unknown parameters.
func ParseLinkQuery(query string) (Link, error) {
	if err := checkText("link", query); err != nil {
		return Link{}, err
	}
	values, err := url.ParseQuery(query)
	if err != nil || len(values["cluster"]) != 1 {
		return Link{}, errors.New("the link is damaged, or does not name exactly one cluster; use the link on the cluster's /give page")
	}
	var l Link
	if l.Cluster, err = canonical(values.Get("cluster")); err != nil {
		return Link{}, err
	}
	if l.Projects, err = projectNames(values["project"]); err != nil {
		return Link{}, err
	}
	return l, nil
}

// sitePage matches the pages of a cluster's website whose address a volunteer is likely to copy.
var sitePage = lazyregexp.New(`/(give|tab|people|teams|jobs|projects)(?:/([^/]+))?/?$`)

// Guess interprets what a volunteer typed or pasted: a host name, a coordinator's address, a page of the cluster's
// website, a link, or a command with --join. It returns the addresses to try, in order. All are on the same host.
func Guess(text string) (addresses, projects []string, err error) {
	if _, rest, ok := strings.Cut(text, "--join "); ok {
		text, _, _ = strings.Cut(strings.TrimSpace(rest), " ")
	}
	text = strings.Trim(strings.TrimSpace(text), `"'<>`)
	if strings.HasPrefix(strings.ToLower(text), "sheaf://") {
		l, err := ParseLink(text)
		if err != nil {
			return nil, nil, err
		}
		return []string{l.Cluster}, l.Projects, nil
	}
	if err := checkText("address", text); err != nil {
		return nil, nil, err
	}
	if !strings.Contains(text, "://") {
		text = "//" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" {
		return nil, nil, errors.New("that is not a web address; enter one such as coordinator.example.org")
	}
	named := u.Query()["project"]
	if page := sitePage.FindStringSubmatch(u.Path); page != nil {
		u.Path = strings.TrimSuffix(u.Path, page[0])
		if page[1] == "projects" && page[2] != "" {
			named = append(named, page[2])
		}
	}
	u.RawQuery = ""
	if !strings.HasPrefix(strings.ToLower(u.Fragment), "sha") { // a damaged fingerprint must fail, not be dropped
		u.Fragment = ""
	}
	for _, candidate := range complete(*u) {
		address, err := canonical(candidate.String())
		if err != nil {
			return nil, nil, err
		}
		addresses = append(addresses, address)
	}
	if projects, err = projectNames(named); err != nil {
		return nil, nil, err
	}
	return addresses, projects, nil
}

// complete returns the URLs that an address without a scheme may stand for. It guesses plain HTTP only on loopback.
func complete(u url.URL) []url.URL {
	if u.Scheme != "" {
		return []url.URL{u}
	}
	u.Scheme = "https"
	ip, _ := netip.ParseAddr(u.Hostname()) // the zero value for a name
	if u.Fragment == "" && (ip.IsLoopback() || u.Hostname() == "localhost") {
		u.Scheme = "http"
	}
	if u.Port() != "" {
		return []url.URL{u}
	}
	usual := u
	usual.Host = strings.TrimSuffix(u.Host, ":") + ":" + usualPort
	return []url.URL{usual, u}
}

// plainAddress admits no escapes, so the address that the owner reads is the address that the client contacts.
var plainAddress = lazyregexp.New(`^https?://([a-z0-9._-]+|\[[0-9a-f:.]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~-]+)*$`)

func canonical(text string) (string, error) {
	a, err := protocol.ParseAddress(text)
	if err != nil {
		return "", err
	}
	if !plainAddress.MatchString(a.Base) {
		return "", errors.New("the address contains unusual characters; copy it again from the cluster's /give page")
	}
	return a.String(), nil
}

func checkText(what, text string) error {
	if len(text) > maxLength {
		return fmt.Errorf("the %s is longer than %d bytes; copy it again from the cluster's /give page", what, maxLength)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }) {
		return fmt.Errorf("the %s contains spaces or unusual characters; copy it again from the cluster's /give page", what)
	}
	return nil
}

// projectNames validates a list of projects, and returns it sorted and without duplicates.
func projectNames(names []string) ([]string, error) {
	if len(names) > maxProjects {
		return nil, fmt.Errorf("the link names more than %d projects; enter only the cluster's address", maxProjects)
	}
	for _, name := range names {
		if task.CheckHandle(name) != nil {
			return nil, fmt.Errorf("%+.40q is not a project name; enter only the cluster's address", name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}
