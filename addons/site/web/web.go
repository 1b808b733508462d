// Package web holds the pages that people see in a browser: templates, a style sheet and a small script, embedded, with
// no build step and no request to anybody else. Pages are whole without the script, which only swaps numbers for newer
// ones. html/template escapes the names that strangers chose.
package web

import (
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

//go:embed templates/*.html
var templates embed.FS

//go:embed assets
var assets embed.FS

// Assets are the files that pages refer to, as "style.css" and so on.
func Assets() fs.FS {
	sub, err := fs.Sub(assets, "assets")
	if err != nil {
		panic(err) // the folder is embedded
	}
	return sub
}

// pages returns the coordinator's templates, which are parsed on first use.
var pages = sync.OnceValue(func() *template.Template { return parse(nil) })

// parse parses the embedded templates.
func parse(more template.FuncMap) *template.Template {
	funcs := template.FuncMap{
		"ago": ago, "count": count, "digest": task.Digest.Short, "noun": noun,
		"bad": errorsText, "check": check, "due": due, "retention": retention, "entry": entry, "alike": alike, "places": places, "most": most, "world": world, "said": said,
		"unpinned": unpinned, "width": width, "sub": func(a, b int) int { return a - b },

		"forWhom": forWhom, "share": share, "perMille": perMille[uint16], "kept": kept, "date": date, "dateOf": dateOf, "chart": chart,
		"chartWidth": func(c []column) int { return len(c) * columnWidth }, "priceOf": priceOf, "broken": broken, "span": span, "reclaimText": reclaimText,
		"latest":      func(days []protocol.AnnouncedDay) protocol.AnnouncedDay { return days[len(days)-1] },
		"latestFirst": latestFirst,

		"chartHours": chartHours, "fieldOf": fieldOf, "timeLeft": timeLeft, "finished": finished, "barOfShares": barOfShares,

		"contactURL": protocol.ContactURL, "hostOf": hostOf,
	}
	return template.Must(template.New("").Funcs(funcs).Funcs(more).ParseFS(templates, "templates/*.html"))
}

// Parse parses the templates of somebody else's pages, which have the parts and functions of these, and further ones.
func Parse(files fs.FS, more template.FuncMap) (*template.Template, error) {
	return parse(more).ParseFS(files, "templates/*.html")
}

// ago says how long before now a time was, in the largest unit that fits.
func ago(now, then task.Millis) string {
	s := int64(max(0, now-then)) / 1000
	switch {
	case s < 5:
		return "just now"
	case s < 120:
		return fmt.Sprintf("%d s ago", s)
	case s < 2*3600:
		return fmt.Sprintf("%d min ago", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h ago", s/3600)
	}
	return fmt.Sprintf("%d days ago", s/86400)
}

// count writes a number with thin spaces between groups of three digits.
func count(v any) string {
	s := fmt.Sprint(v)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

func errorsText(j protocol.JobView) string {
	return j.ErrorsText(func(n int) string { return count(n) })
}

func percent(part, whole uint64) uint64 {
	if whole == 0 {
		return 0
	}
	return part * 100 / whole
}

// width is that of a part of a bar. It is relative, because Chromium cuts lengths off at 2^25.
func width(part, whole uint64) string {
	return fmt.Sprintf("%.4g%%", 100*float64(part)/float64(max(1, whole)))
}

// noun is a noun in the number that n asks for.
func noun(n any, one, many string) string {
	if fmt.Sprint(n) == "1" {
		return one
	}
	return many
}

// check says how each task's result is checked.
func check(j protocol.JobView) string {
	switch {
	case j.Bound > 0:
		return "computed once and spot-checked, aiming for at most " + task.BoundText(j.Bound) + " wrong results"
	case j.Replicate < 2:
		return "computed once, by one volunteer"
	case j.TrustedSites:
		return fmt.Sprintf("computed by different accounts, or by different machines of a trusted site; %d results must match", j.Replicate/2+1)
	case j.Replicate == 2:
		return "computed by 2 volunteers with different accounts; both results must match"
	}
	return fmt.Sprintf("computed by up to %d volunteers with different accounts; %d results must match", j.Replicate, j.Replicate/2+1)
}

func timeOf(t task.Millis) string {
	return time.UnixMilli(int64(t)).UTC().Format("2 January 2006, 15:04 UTC")
}

// due says by when a job is to be done, and whether it was; "" where no time was agreed on.
func due(now task.Millis, j protocol.JobView) string {
	if j.Due == 0 {
		return ""
	}
	when := timeOf(j.Due)
	switch {
	case j.Late:
		return fmt.Sprintf("The agreed deadline was %s. The job ended %s late.", when, span(uint64(j.Finished-j.Due)))
	case j.State == "cancelled":
		return fmt.Sprintf("The agreed deadline was %s. The job was cancelled before then.", when)
	case j.State == "done":
		return fmt.Sprintf("The agreed deadline was %s. The job met it.", when)
	case now > j.Due:
		return fmt.Sprintf("The agreed deadline was %s. The job is late.", when)
	}
	return fmt.Sprintf("The agreed deadline is %s.", when)
}

// retention says until when the results of a job are kept; nothing where that is for good.
func retention(j protocol.JobView) string {
	switch r := j.Retention; {
	case r == nil:
		return ""
	case r.Forgotten != 0:
		return fmt.Sprintf("This job was forgotten on %s, %s. Its results have been deleted. Results fetched earlier can still be verified.", timeOf(r.Forgotten), r.Why())
	case r.Until != 0:
		return fmt.Sprintf("Its results are kept until %s, %s.", timeOf(r.Until), r.Why())
	default:
		return fmt.Sprintf("Its results are kept for %s after it ends, %s.", span(uint64(r.Keep)), r.Why())
	}
}

// said is a refusal as a sentence of its own.
func said(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".") + "."
}

// alike says to how many with equal shares a concentration comes, in ten-thousandths (protocol.AnnouncedConcentration):
// 2,500 is as if 4 had the same.
func alike(concentration uint16) string {
	if concentration == 0 {
		return "-"
	}
	n := (100_000 + uint32(concentration)/2) / uint32(concentration)
	return strings.TrimSuffix(fmt.Sprintf("%d.%d", n/10, n%10), ".0")
}
