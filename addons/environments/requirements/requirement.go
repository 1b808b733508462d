package requirements

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// Requirement is one Python package, as in PEP 508.
type Requirement struct {
	Name      string   // normalized; may be empty if Source is set
	Extras    string   // with the brackets
	Specifier string   // such as ">=1.2,<2"
	Marker    string   // the condition after the semicolon
	Source    string   // an absolute path, or a URL that may contain credentials
	Hashes    []string // if there are any, the archive must have one of these SHA-256 checksums

	Index index.Index `json:",omitzero"` // if it has a name, the package must come from this index
}

// String returns the requirement in the syntax of PEP 508.
func (q Requirement) String() string {
	text := q.Name + q.Extras + q.Specifier
	if q.Source != "" {
		text = strings.TrimPrefix(q.Name+q.Extras+" @ "+index.ToURL(q.Source), " @ ")
	}
	if q.Marker != "" {
		text += " ; " + q.Marker
	}
	return text
}

const (
	namePattern   = `[A-Za-z0-9](?:[\w.-]*[A-Za-z0-9])?`
	extrasPattern = `\[[\w\s,.-]*\]`
	clausePattern = `(?:===?|[~!<>]=|[<>])\s*v?\d[\w.*+!-]*`
)

var (
	separators = lazyregexp.New(`[-_.]+`)
	byVersion  = lazyregexp.New(`^(` + namePattern + `)\s*(` + extrasPattern + `)?\s*\(?(` + clausePattern + `(?:\s*,\s*` + clausePattern + `)*)?,?\)?$`)
	bySource   = lazyregexp.New(`^(` + namePattern + `)\s*(` + extrasPattern + `)?\s*@\s*(.+)$`)
	bareSource = lazyregexp.New(`^(.+?)(` + extrasPattern + `)?$`)
	sourceSign = lazyregexp.New(`^[.~]|^file:|^\S*[/\\]|\.(whl|zip|tar\.gz)(\[.*)?$`)
	eggName    = lazyregexp.New(`[#&]egg=(` + namePattern + `)`)
	wrongPin   = lazyregexp.New(`^(` + namePattern + `)[\s=:]+(\d[\w.*]*)$`)
	// markerAfterURL matches a marker whose semicolon is beside a space or before a comparison.
	markerAfterURL = lazyregexp.New(`(?s)([ \t];|;(\s|$)|;[(\w.]+(\s+\S|[=!<>~]+\s*['"])).*`)
)

// Normalize returns the canonical spelling of a Python package's name.
func Normalize(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }

func withoutSpaces(text string) string { return strings.Join(strings.Fields(text), "") }

// cutMarker splits a requirement at its first semicolon, except that a URL may contain semicolons.
func cutMarker(text string) (requirement, marker string) {
	requirement, marker, _ = strings.Cut(text, ";")
	if !index.IsRemote(requirement) {
		return requirement, marker
	}
	marker = markerAfterURL.FindString(text)
	return strings.TrimSuffix(text, marker), strings.TrimLeft(marker, " \t;")
}

// parseRequirement accepts PEP 508, and also a bare path or URL. Relative paths start at dir.
func parseRequirement(dir, text string) (Requirement, error) {
	text, marker := cutMarker(text)
	text = strings.TrimSpace(text)
	q := Requirement{Marker: strings.Join(strings.Fields(marker), " ")}
	switch {
	case bySource.MatchString(text):
		m := bySource.FindStringSubmatch(text)
		q.Name, q.Extras, q.Source = m[1], m[2], m[3]
	case sourceSign.MatchString(text) && bareSource.MatchString(text):
		m := bareSource.FindStringSubmatch(text)
		q.Source, q.Extras = m[1], m[2]
		if egg := eggName.FindStringSubmatch(text); egg != nil {
			q.Name = egg[1]
		}
	case byVersion.MatchString(text):
		m := byVersion.FindStringSubmatch(text)
		q.Name, q.Extras, q.Specifier = m[1], m[2], m[3]
	case wrongPin.MatchString(text):
		return q, fmt.Errorf("%s is not a valid requirement; write %s", quote(text), wrongPin.ReplaceAllString(text, "$1==$2"))
	default:
		return q, fmt.Errorf("%s is not a valid requirement; write one package per line, such as numpy or numpy==2.1.3", quote(text))
	}
	if strings.HasPrefix(q.Source, "file:") || !index.IsRemote(q.Source) {
		q.Source, _, _ = strings.Cut(q.Source, "#")
	}
	q.Name, q.Extras, q.Specifier, q.Source = Normalize(q.Name), withoutSpaces(q.Extras), withoutSpaces(q.Specifier), index.Locate(dir, q.Source)
	return q, nil
}
