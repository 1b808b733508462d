package web

import (
	"fmt"
	"html/template"

	"github.com/sheafgrid/sheaf/addons/commons/logtext"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Log is the page of the public log.
type Log struct {
	Top
	Size    uint64
	Root    task.Digest
	Key     string
	Entries []protocol.LogEntry // the latest first
}

// maxEntryText limits an entry's description, in bytes. A list of lenders or partners can be much longer.
const maxEntryText = 500

var jobInText = lazyregexp.New(`\bjob ([a-z2-7]{16})\b`)

// entryPages maps kinds of entries to the pages that say more about them.
var entryPages = map[string]string{
	"day":           "/shares",
	"site":          "/shares#sites",
	"concentration": "/people#spread",
	"partners":      "/partners",
	"borrowed":      "/partners#borrowed",
	"lent":          "/partners#lent",
}

// entry describes an entry as sheaf log show does, and links its kind and its jobs to their pages.
func entry(e protocol.LogEntry) template.HTML {
	kind := template.HTMLEscapeString(e.Kind)
	if page, ok := entryPages[e.Kind]; ok {
		kind = fmt.Sprintf(`<a href="%s">%s</a>`, page, kind)
	}
	text := template.HTMLEscapeString(quantity.Clip(logtext.Entry(e), maxEntryText))
	return template.HTML("<strong>" + kind + ":</strong> " + jobInText.ReplaceAllString(text, `job <a href="/jobs/$1">$1</a>`))
}
