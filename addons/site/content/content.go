// Package content checks what operators, publishers and volunteers put on the website, before a coordinator stores it.
// The checks normalize text in place, and return refusals.
package content

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/protocol"
)

// checkCluster checks a change to the cluster's profile.
func checkCluster(p *protocol.SetProfile) error {
	err := cmp.Or(tidyLine("name", p.Name, protocol.MaxNameLength), tidyLine("institution", p.Institution, protocol.MaxTitleLength),
		tidyContact(p.Contact), tidyOptionalURL(p.Privacy), tidyOptionalURL(p.Terms))
	if err == nil && len(p.Logo) > 0 {
		err = checkPicture(p.Logo)
	}
	return err
}

// checkProject checks a change to a project's profile.
func checkProject(p *protocol.SetProjectProfile) error {
	err := cmp.Or(tidyLine("title", p.Title, protocol.MaxTitleLength), tidyLine("people", p.People, protocol.MaxPeopleLength))
	if p.Description != nil {
		*p.Description = singleSpaced(*p.Description)
		err = cmp.Or(err, requests.CheckText("description", *p.Description, protocol.MaxDescription), checkEncoding("description", *p.Description))
	}
	if p.AddLink != nil {
		err = cmp.Or(err, tidyURL(&p.AddLink.URL), tidyLine("title", &p.AddLink.Title, protocol.MaxTitleLength))
	}
	if p.RemoveLink != "" {
		err = cmp.Or(err, tidyURL(&p.RemoveLink))
	}
	return err
}

// checkPicture checks a logo or a project's picture.
func checkPicture(file []byte) error { return requests.Invalid(picture.Check(file)) }

// checkNews checks a news item, and puts each of its paragraphs on one line.
func checkNews(item *protocol.NewsItem) error {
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
	return cmp.Or(err, requests.Invalid(item.Check()), checkEncoding("text", item.Text))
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

func tidyOptionalURL(address *string) error {
	if address == nil || *address == "" {
		return nil
	}
	return tidyURL(address)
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
	return requests.Invalid(protocol.CheckURL(*address))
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
