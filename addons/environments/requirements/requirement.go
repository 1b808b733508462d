package requirements

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"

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
	Hashes    []string // if there are any, the archive must have one of these checksums, such as "sha256:1f…"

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
	clausePattern = `(?:===\s*|(?:[~!<>=]=|[<>])\s*[vV]?\d)[\w.*+!-]*`
)

var (
	byVersion  = lazyregexp.New(`^(` + namePattern + `)\s*(` + extrasPattern + `)?\s*\(?\s*(` + clausePattern + `(?:\s*,\s*` + clausePattern + `)*)?[\s,]*\)?$`)
	bySource   = lazyregexp.New(`^(` + namePattern + `)\s*(` + extrasPattern + `)?\s*@\s*(.+)$`)
	sourceSign = lazyregexp.New(`^[.~]|^file:|^\S*[/\\]|\.(whl|zip|tar\.gz)(\[.*)?$`)
	// markerAfterURL matches a marker whose semicolon is beside a space or before a comparison.
	markerAfterURL = lazyregexp.New(`(?s)([ \t];|;(\s|$)|;[(\w.]+(\s+\S|[=!<>~]+\s*['"])).*`)
)

// Normalize returns the canonical spelling of a Python package's name.
func Normalize(name string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == '-' || r == '_' || r == '.' }), "-")
}

// LeadingName returns the name at the start of a requirement, or "".
func LeadingName(text string) string {
	end := strings.IndexFunc(text+" ", func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("-_.", c)
	})
	if strings.HasPrefix(text, "-") {
		return ""
	}
	return text[:end]
}

// Fragment returns the parameters at the end of a source, as in #egg=name&subdirectory=path.
func Fragment(source string) url.Values {
	_, fragment, _ := strings.Cut(source, "#")
	values, _ := url.ParseQuery(strings.ReplaceAll(fragment, "+", "%2B")) // it keeps the valid parameters
	return values
}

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
	name := LeadingName(text)
	pin := name + "==" + strings.TrimLeft(text[len(name):], " \t=:") // what "numpy=2" or "numpy 2" means
	switch {
	case bySource.MatchString(text):
		m := bySource.FindStringSubmatch(text)
		q.Name, q.Extras, q.Source = m[1], m[2], m[3]
	case sourceSign.MatchString(text):
		q.Source = text
		if i := strings.LastIndex(text, "["); i > 0 && strings.HasSuffix(text, "]") {
			q.Source, q.Extras = text[:i], text[i:]
		}
		q.Name = LeadingName(Fragment(q.Source).Get("egg"))
	case byVersion.MatchString(text):
		m := byVersion.FindStringSubmatch(text)
		q.Name, q.Extras, q.Specifier = m[1], m[2], m[3]
	case byVersion.MatchString(pin):
		return q, fmt.Errorf("%s is not a valid requirement; write %s", quote(text), pin)
	default:
		return q, fmt.Errorf("%s is not a valid requirement; write one package per line, such as numpy or numpy==2.1.3", quote(text))
	}
	if strings.HasPrefix(q.Source, "file:") || !index.IsRemote(q.Source) {
		q.Hashes = URLChecksums(q.Source)
		q.Source, _, _ = strings.Cut(q.Source, "#")
	}
	q.Name, q.Extras, q.Specifier, q.Source = Normalize(q.Name), withoutSpaces(q.Extras), withoutSpaces(q.Specifier), index.Locate(dir, q.Source)
	return q, nil
}
