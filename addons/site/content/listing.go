package content

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (c *checker) appear(_ context.Context, from requests.Sender, p *protocol.Appear) (state.Command, error) {
	name, err := parseLine("name", p.Name, protocol.MaxNameLength)
	if err != nil {
		return nil, err
	}
	command := &state.Appear{Request: from.Request, Name: name}
	command.Team, command.TeamName, err = ParseTeam(p.Team)
	return command, err
}

// parseLine checks a name or title as somebody typed it, and returns it with composed accents and single spaces.
func parseLine(what, typed string, limit int) (string, error) {
	tooLong := protocol.Refuse(protocol.CodeInvalid, "%s: expected at most %d characters of UTF-8 text", what, limit)
	if len(typed) > 16*limit || !utf8.ValidString(typed) { // before any work is spent on it
		return "", tooLong
	}
	words := strings.FieldsFunc(norm.NFC.String(typed), func(r rune) bool { return unicode.Is(unicode.Zs, r) })
	name := strings.Join(words, " ")
	if utf8.RuneCountInString(name) > limit {
		return "", tooLong
	}
	for _, r := range name {
		if !protocol.IsNameRune(r) {
			return "", protocol.Refuse(protocol.CodeInvalid, "%s: the character %q is not printable", what, r)
		}
	}
	return name, cmp.Or(checkLegible(what, typed), checkLegible(what, name))
}

// ParseTeam returns the key and the name of a team as somebody typed it, for state.Appear.
func ParseTeam(typed string) (key, name string, err error) {
	if typed == "" || task.CheckHandle(typed) == nil {
		return typed, "", nil
	}
	name, err = parseLine("team", typed, protocol.MaxNameLength)
	if err != nil {
		return "", "", err
	}
	key = teamKey(name)
	if key == "" || utf8.RuneCountInString(key) > protocol.MaxNameLength { // a ligature can stand for many letters
		return "", "", protocol.Refuse(protocol.CodeInvalid, "team %q: expected 1 to %d letters and digits", name, protocol.MaxNameLength)
	}
	return key, name, nil
}

// teamKey reduces a name to lower-case words joined by dashes. It drops apostrophes, invisible characters and the accents
// of Latin letters, but keeps the marks of other scripts, where they distinguish words. Keys are stored, so a change to
// this function would split teams.
func teamKey(name string) string {
	var base rune // the last character that is not a mark
	folded := strings.Map(func(r rune) rune {
		switch {
		case r == '\'', r == '’', unicode.In(r, unicode.Join_Control, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point):
			return -1
		case unicode.IsMark(r) && unicode.IsLetter(base) && !unicode.Is(unicode.Latin, base):
			return r
		case unicode.IsMark(r):
			return -1
		}
		base = r
		if unicode.IsLetter(r) || unicode.IsNumber(r) {
			return unicode.ToLower(r)
		}
		return ' '
	}, cases.Fold().String(norm.NFKD.String(name)))
	return norm.NFC.String(strings.Join(strings.Fields(folded), "-"))
}

// CheckName rejects a name that the public list of volunteers could not show.
func CheckName(name string) error {
	return errors.Join(requests.CheckText("name", name, 64), checkLegible("name", name))
}

// checkLegible rejects names that look empty, or whose stacked marks would cover neighbouring rows.
func checkLegible(what, name string) error {
	marks := 0
	for _, r := range name {
		marks++
		if !unicode.In(r, unicode.Mark, unicode.Join_Control) {
			marks = 0
		}
		if marks > 3 {
			return protocol.Refuse(protocol.CodeInvalid, "%s %q: more than three combining marks on one letter", what, name)
		}
	}
	if name != "" && !strings.ContainsFunc(name, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }) {
		return protocol.Refuse(protocol.CodeInvalid, "%s %q: must contain a letter or a digit", what, name)
	}
	return nil
}
