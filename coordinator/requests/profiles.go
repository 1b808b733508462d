package requests

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// These functions check the sender first, so that strangers cannot have files decoded or long texts logged.

func (c *checker) setProfile(p *protocol.SetProfile) (state.Command, error) {
	if !c.admin {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's profile; give an admin's key with --account")
	}
	err := cmp.Or(tidyLine("name", p.Name, protocol.MaxNameLength), tidyLine("institution", p.Institution, protocol.MaxTitleLength), tidyContact(p.Contact))
	if err == nil && len(p.Logo) > 0 {
		err = c.checkPicture(p.Logo)
	}
	return &state.SetProfile{Request: c.q, Change: *p}, err
}

func (c *checker) changeNews(p *protocol.ChangeNews) (state.Command, error) {
	var err error
	switch {
	case !c.admin:
		err = protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's news; give an admin's key with --account")
	case p.Post != nil && p.Remove != 0:
		err = protocol.Refuse(protocol.CodeInvalid, "a request can post or remove a news item, but not both")
	case p.Post != nil:
		err = tidyNews(p.Post)
	}
	return &state.ChangeNews{Request: c.q, Change: *p}, err
}

func (c *checker) setProjectProfile(p *protocol.SetProjectProfile) (state.Command, error) {
	err := checkHandles(p.Project)
	if err == nil && !p.OnlyRemoves() {
		err = c.mayAdd(p.Project, "profiles", func(p *state.Project) bool { return p.Profile != nil })
	}
	if err != nil {
		return nil, err
	}
	err = cmp.Or(tidyLine("title", p.Title, protocol.MaxTitleLength), tidyLine("people", p.People, protocol.MaxPeopleLength))
	if p.Description != nil {
		*p.Description = singleSpaced(*p.Description)
		err = cmp.Or(err, checkText("description", *p.Description, protocol.MaxDescription), checkEncoding("description", *p.Description))
	}
	if p.AddLink != nil {
		err = cmp.Or(err, tidyURL(&p.AddLink.URL), tidyLine("title", &p.AddLink.Title, protocol.MaxTitleLength))
	}
	if p.RemoveLink != "" {
		err = cmp.Or(err, tidyURL(&p.RemoveLink))
	}
	return &state.SetProjectProfile{Request: c.q, Change: *p}, err
}

func (c *checker) setPicture(p *protocol.SetPicture) (state.Command, error) {
	command := &state.SetPicture{Request: c.q, Project: p.Project, File: p.Picture}
	err := checkHandles(p.Project)
	if err != nil || len(p.Picture) == 0 {
		return command, err
	}
	err = c.mayAdd(p.Project, "pictures", func(p *state.Project) bool { return p.Picture != nil })
	if err != nil {
		return nil, err
	}
	return command, c.checkPicture(p.Picture)
}

// maxForGuests is the number of project pictures, or of project profiles, at which guests can add no more. Accounts
// and projects are free, and every coordinator keeps all of these in memory.
const maxForGuests = 256

// mayAdd checks that the sender may give a project a picture or a profile. has reports whether a project has one.
func (c *checker) mayAdd(project, what string, has func(*state.Project) bool) (err error) {
	count, replaces := 0, false
	c.Node.View(func(v *state.State) {
		err = v.Registry.MaySubmit(c.q.Key, project)
		if err != nil || !c.by.guest {
			return
		}
		v.Projects(func(_ task.ProjectID, p *state.Project) {
			if has(p) {
				count++
				replaces = replaces || p.Name == project
			}
		})
	})
	if replaces || count < maxForGuests {
		return err
	}
	return protocol.Refuse(protocol.CodeNotAllowed, "this cluster has %d project %s, and accepts no more from guests; ask its operator to vouch for your account", count, what)
}

// The tidy functions check what somebody typed or pasted, and normalize it in place.

func tidyLine(what string, text *string, limit int) (err error) {
	if text == nil {
		return nil
	}
	visible := strings.Map(func(r rune) rune {
		if r == '\ufeff' || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r) { // some of these count as letters
			return -1
		}
		return r
	}, *text)
	*text, err = parseLine(what, strings.TrimSpace(visible), limit)
	return cmp.Or(err, checkEncoding(what, *text))
}

// checkEncoding rejects text in which bytes of another encoding were replaced on the way, as happens to flags.
func checkEncoding(what, text string) error {
	if strings.ContainsRune(text, unicode.ReplacementChar) {
		return protocol.Refuse(protocol.CodeInvalid, "%s: the text is not valid UTF-8; switch your terminal or file to that encoding", what)
	}
	return nil
}

func tidyContact(contact *string) error {
	if contact == nil {
		return nil
	}
	*contact = strings.TrimPrefix(strings.TrimSpace(*contact), "mailto:")
	switch {
	case strings.Contains(*contact, "://"):
		return tidyURL(contact)
	case *contact == "" || protocol.ContactURL(*contact) != "":
		return nil
	}
	return protocol.Refuse(protocol.CodeInvalid, "contact: %.80q is not an email address or a web address; expected one like help@example.org or https://example.org/help", *contact)
}

// tidyURL percent-encodes accents and angle brackets, which occur in the addresses of wiki pages and older DOIs.
func tidyURL(address *string) error {
	var encoded []byte
	for _, b := range []byte(strings.TrimSpace(*address)) {
		if len(encoded) > protocol.MaxURLLength {
			break // CheckURL rejects it
		}
		if b >= 0x80 || b == '<' || b == '>' {
			encoded = fmt.Appendf(encoded, "%%%02X", b)
		} else {
			encoded = append(encoded, b)
		}
	}
	*address = string(encoded)
	if host := (protocol.Link{URL: *address}).Host(); strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }) {
		return protocol.Refuse(protocol.CodeInvalid, "the domain %q has letters that could imitate others; write it in its ASCII form, which starts with xn--", host)
	}
	return invalid(protocol.CheckURL(*address))
}

func tidyNews(item *protocol.NewsItem) error {
	err := tidyLine("title", &item.Title, protocol.MaxTitleLength)
	if err == nil && item.Title == "" {
		return protocol.Refuse(protocol.CodeInvalid, "a news item needs a title")
	}
	var paragraphs []string
	for line := range strings.Lines(item.Text) {
		if paragraph := singleSpaced(line); paragraph != "" {
			paragraphs = append(paragraphs, paragraph)
		}
	}
	item.Text = strings.Join(paragraphs, "\n")
	if item.URL != "" {
		err = cmp.Or(err, tidyURL(&item.URL))
	}
	return cmp.Or(err, invalid(item.Check()), checkEncoding("text", item.Text))
}

// singleSpaced also drops the byte order mark of text that came from a file.
func singleSpaced(text string) string {
	var b strings.Builder
	for word := range strings.FieldsSeq(strings.TrimPrefix(text, "\ufeff")) {
		b.WriteString(word)
		b.WriteByte(' ')
	}
	return strings.TrimSuffix(b.String(), " ")
}

// invalid turns an error into a refusal. It returns nil for nil.
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return protocol.Refuse(protocol.CodeInvalid, "%v", err)
}
