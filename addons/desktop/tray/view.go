package tray

import (
	"context"
	"embed"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
)

// State selects the icon.
type State string

// The states of a client.
const (
	Waiting   State = "waiting"
	Computing State = "computing"
	Paused    State = "paused"
	Failed    State = "failed"
)

// The icons have 32 × 32 pixels, and differ in shape or brightness, not only in hue.
//
//go:embed icons
var icons embed.FS

// Icon returns a state's icon as a .ico file.
func Icon(s State) []byte {
	ico, _ := icons.ReadFile("icons/" + string(s) + ".ico") // a test checks that each state has one
	return ico
}

// View is what the icon and its menu show.
type View struct {
	State   State
	Title   string // the menu's first line; never contains text from a cluster
	Detail  string
	Answers bool // the client can be opened and paused
}

// Look returns the current view of a data directory's client.
func Look(ctx context.Context, dir string) View {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	s, err := control.Ask(ctx, dir, nil)
	switch {
	case err == nil:
		return viewOf(&s)
	case ctx.Err() != nil:
		return View{State: Failed, Title: "Sheaf is not responding", Detail: "This PC may be too busy."}
	case supervise.Failure(dir) != nil:
		return View{State: Failed, Title: "Sheaf stopped with an error", Detail: "Right-click to see the log."}
	}
	return View{State: Waiting, Title: "Sheaf is starting"}
}

func viewOf(s *control.Status) View {
	v := View{State: Waiting, Title: "Sheaf is " + s.Activity(), Detail: s.Text, Answers: true}
	switch {
	case s.Rules.Paused:
		v.State, v.Detail = Paused, "Right-click to resume."
		if until := s.Rules.PausedUntil; until != nil {
			v.Title += " until " + until.Local().Format("Mon 15:04")
		}
	case s.Code == control.CodeSetup:
		v.Title, v.Detail = "Sheaf is not set up yet", "Click to choose a cluster."
	case s.Active():
		v.State = Computing
	}
	return v
}

// maxTooltip is the limit of the oldest version of NOTIFYICONDATA, in UTF-16 code units. With systray's structure, Wine
// falls back to that version and garbles longer text.
const maxTooltip = 63

// Tooltip returns the title and as much of the detail as Windows can show.
func (v View) Tooltip() string {
	words := strings.FieldsFunc(v.Detail, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	text, separator := v.Title, "\n"
	for _, word := range words {
		longer := text + separator + word
		if len(utf16.Encode([]rune(longer))) >= maxTooltip {
			return text + "…"
		}
		text, separator = longer, " "
	}
	return text
}
