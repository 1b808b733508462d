package protocol

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// The routes of a cluster's profile.
const (
	PathProfile = "/v1/profile"      // GET: Profile
	PathLogo    = "/v1/profile/logo" // GET: a PNG or JPEG file
)

// Limits of profiles. Lengths are in characters. A cluster's name is limited to MaxNameLength.
const (
	MaxTitleLength  = 120 // of an institution's name, and of the title of a project, link or news item
	MaxPeopleLength = 200
	MaxNewsLength   = 1000
	MaxURLLength    = 250
	MaxNews         = 20 // items that a cluster keeps
	MaxLinks        = 8  // of a project
)

// Profile is how a cluster describes itself. Nobody verifies it, so it must never replace the cluster's address where a
// volunteer consents to something.
type Profile struct {
	Name        string      `json:"name,omitempty" msgpack:"n,omitempty"`
	Institution string      `json:"institution,omitempty" msgpack:"i,omitempty"`
	Contact     string      `json:"contact,omitempty" msgpack:"c,omitempty"`    // an email address or a web address
	Logo        task.Digest `json:"logo,omitzero" msgpack:"l"`                  // of the file at PathLogo; missing if there is none
	News        []NewsItem  `json:"news,omitempty" msgpack:"w,omitempty"`       // newest first
	Changed     task.Millis `json:"changed_ms,omitempty" msgpack:"t,omitempty"` // rises with each change

	// The addresses of the operator's privacy notice and terms of use. Briefings leave them out.
	Privacy string `json:"privacy,omitempty" msgpack:"-"`
	Terms   string `json:"terms,omitempty" msgpack:"-"`
}

// NewsItem is an announcement by a cluster's operator.
type NewsItem struct {
	ID     uint32      `json:"id" msgpack:"i"` // counts from 1
	Posted task.Millis `json:"posted_ms" msgpack:"p"`
	Title  string      `json:"title" msgpack:"t"`
	Text   string      `json:"text,omitempty" msgpack:"x,omitempty"` // plain text with one paragraph per line
	URL    string      `json:"url,omitempty" msgpack:"u,omitempty"`  // where to read more
}

// ProjectProfile is what a project's owner says about it, besides its description and picture. Nobody verifies it.
type ProjectProfile struct {
	Title  string `json:"title,omitempty" msgpack:"t,omitempty"`
	People string `json:"people,omitempty" msgpack:"p,omitempty"`
	Links  []Link `json:"links,omitempty" msgpack:"l,omitempty"` // to papers, data and other outcomes
}

// Link is a link to another website.
type Link struct {
	URL   string `json:"url" msgpack:"u"`
	Title string `json:"title,omitempty" msgpack:"t,omitempty"`
}

// SetProfile changes the cluster's profile. A nil field keeps its value, and an empty one removes it.
type SetProfile struct {
	Name        *string `msgpack:"n,omitempty"`
	Institution *string `msgpack:"i,omitempty"`
	Contact     *string `msgpack:"c,omitempty"`
	Logo        []byte  `msgpack:"l,omitempty"` // a PNG or JPEG file; empty keeps the logo
	RemoveLogo  bool    `msgpack:"r,omitempty"`
	Privacy     *string `msgpack:"p,omitempty" since:"4"`
	Terms       *string `msgpack:"t,omitempty" since:"4"`
}

// ChangeNews either posts or removes one news item. Posting drops the oldest item if there are already MaxNews.
type ChangeNews struct {
	Post   *NewsItem `msgpack:"p,omitempty"` // the cluster assigns its ID and date
	Remove uint32    `msgpack:"r,omitempty"` // an item's ID
}

// SetProjectProfile changes the text of one of the sender's projects. A nil field keeps its value, and an empty one
// removes it. A moderator may remove text from any project.
type SetProjectProfile struct {
	Project     string  `msgpack:"p"`
	Clear       bool    `msgpack:"c,omitempty"` // first remove the title, people, description and links
	Title       *string `msgpack:"t,omitempty"`
	People      *string `msgpack:"w,omitempty"`
	Description *string `msgpack:"d,omitempty"`
	AddLink     *Link   `msgpack:"a,omitempty"` // replaces a link with the same URL
	RemoveLink  string  `msgpack:"r,omitempty"` // a link's URL
}

// OnlyRemoves reports whether the request adds no text.
func (p *SetProjectProfile) OnlyRemoves() bool {
	blank := func(text *string) bool { return text == nil || *text == "" }
	return blank(p.Title) && blank(p.People) && blank(p.Description) && p.AddLink == nil
}

// CheckURL rejects everything but a plain http or https address. A user name or a look-alike letter could disguise the
// site that it leads to.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case len(text) > MaxURLLength:
		return fmt.Errorf("the address has %d characters, but the limit is %d; use a shorter one, such as a DOI link", len(text), MaxURLLength)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return fmt.Errorf("%q is not a web address; expected one like https://example.org/page", text)
	case u.User != nil:
		return fmt.Errorf("the address of %q contains a user name or password; remove the part before the @", u.Host)
	case strings.ContainsFunc(text+u.Host, func(r rune) bool { return r <= ' ' || r > '~' }) || strings.ContainsAny(text, `<>"\`):
		return fmt.Errorf("%q contains characters that must be encoded; copy the address from a browser's address bar", text)
	}
	return nil
}

// ContactURL returns the link for a contact, or "" if the contact is neither an email address nor a web address.
func ContactURL(contact string) string {
	const domainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"
	madeOf := func(text, characters string) bool { return text != "" && strings.Trim(text, characters) == "" }
	user, domain, _ := strings.Cut(contact, "@")
	switch {
	case CheckURL(contact) == nil:
		return contact
	case len(contact) <= MaxURLLength && madeOf(user, domainCharacters+"_+'") && madeOf(domain, domainCharacters):
		return "mailto:" + contact
	}
	return ""
}

// Host returns the name of the site that the link leads to.
func (l Link) Host() string {
	u, err := url.Parse(l.URL)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// Paragraphs splits the item's text.
func (n NewsItem) Paragraphs() []string {
	return strings.FieldsFunc(n.Text, func(r rune) bool { return r == '\n' })
}

// Check rejects an item that is unfit for display.
func (n NewsItem) Check() error {
	err := cmp.Or(CheckLine("title", n.Title, MaxTitleLength), CheckLine("text", strings.ReplaceAll(n.Text, "\n", " "), MaxNewsLength))
	if err != nil || n.URL == "" {
		return err
	}
	return CheckURL(n.URL)
}

// Sanitized returns the profile without the parts that an honest cluster would have rejected.
func (p Profile) Sanitized() Profile {
	clean := Profile{Name: lineOrEmpty(p.Name, MaxNameLength), Institution: lineOrEmpty(p.Institution, MaxTitleLength), Logo: p.Logo, Changed: p.Changed}
	if ContactURL(p.Contact) != "" {
		clean.Contact = p.Contact
	}
	if CheckURL(p.Privacy) == nil {
		clean.Privacy = p.Privacy
	}
	if CheckURL(p.Terms) == nil {
		clean.Terms = p.Terms
	}
	for _, item := range p.News[:min(len(p.News), MaxNews)] {
		if item.Check() == nil {
			clean.News = append(clean.News, item)
		}
	}
	return clean
}

// Sanitized returns the profile without the parts that an honest cluster would have rejected. The receiver may be nil.
func (p *ProjectProfile) Sanitized() ProjectProfile {
	if p == nil {
		return ProjectProfile{}
	}
	clean := ProjectProfile{Title: lineOrEmpty(p.Title, MaxTitleLength), People: lineOrEmpty(p.People, MaxPeopleLength)}
	for _, link := range p.Links[:min(len(p.Links), MaxLinks)] {
		if CheckURL(link.URL) == nil {
			clean.Links = append(clean.Links, Link{URL: link.URL, Title: lineOrEmpty(link.Title, MaxTitleLength)})
		}
	}
	return clean
}

func lineOrEmpty(text string, limit int) string {
	if CheckLine("", text, limit) != nil {
		return ""
	}
	return text
}
