// Package terminal is how a command talks with whoever typed it: text for people, one line of JSON for programs,
// progress while something takes long, and an exit code at the end.
package terminal

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// The exit codes of every command.
const (
	ExitOK          = 0
	ExitFailed      = 1   // it could not be done; the message says why and what to do
	ExitUsage       = 2   // the command line is wrong
	ExitInvalid     = 3   // what was checked is not right: verify, log, demo, app build, app check
	ExitUnavailable = 4   // no coordinator could be reached, or none leads; the same command may work later
	ExitTaskErrors  = 5   // tasks ended with an error: of a job that was watched and is done, or that app check found fit
	ExitUnchecked   = 6   // the user's own results were delivered, but nobody could check them
	ExitInterrupted = 130 // Ctrl-C
)

// Terminal is what a command runs with.
type Terminal struct {
	Context context.Context // ends with Ctrl-C: the one root context, handed on by each command
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	JSON    bool
	Args    []string // the command line, without the name of the program

	Rewrite func(text string) string // changes what people read; nil: nothing does
}

// Rewritten is a text as people read it.
func (a *Terminal) Rewritten(text string) string {
	if a.Rewrite == nil {
		return text
	}
	return a.Rewrite(text)
}

// Failure is an error with an exit code of its own.
type Failure struct {
	Err  error // nil: what failed was told already
	Code int
}

func (f Failure) Error() string {
	if f.Err == nil {
		return fmt.Sprintf("exit code %d", f.Code)
	}
	return f.Err.Error()
}

func (f Failure) Unwrap() error { return f.Err }

// WithExit gives an error its exit code.
func WithExit(err error, code int) error { return Failure{err, code} }

// Usagef says what is wrong with the command line.
func Usagef(format string, args ...any) error {
	return WithExit(fmt.Errorf(format, args...), ExitUsage)
}

// Told ends a command that has already said what is wrong.
func Told(code int) error { return Failure{Code: code} }

// Print writes one line of JSON; without --json it writes nothing.
func (a *Terminal) Print(v any) {
	if !a.JSON {
		return
	}
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("sheaf: cannot encode %T as JSON: %v", v, err)) // a mistake in this program
	}
	fmt.Fprintf(a.Stdout, "%s\n", b)
}

// Say writes a line for people; with --json it writes nothing.
func (a *Terminal) Say(format string, args ...any) {
	if !a.JSON {
		fmt.Fprintln(a.Stdout, a.Rewritten(fmt.Sprintf(format, args...)))
	}
}

// Width reports whether people read standard output as it comes, and how wide it is. If so, the terminal is
// ready for escape sequences.
func (a *Terminal) Width() (width int, ok bool) {
	f := a.StdoutFile()
	if a.JSON || f == nil || !term.IsTerminal(int(f.Fd())) || os.Getenv("TERM") == "dumb" {
		return 0, false
	}
	canDraw := enableEscapes(f)
	if !canDraw {
		return 0, false
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width < 20 {
		width = 80
	}
	return width, true
}

// Table writes rows in columns for people; with --json it writes nothing.
func (a *Terminal) Table(head []string, rows [][]string) {
	if a.JSON {
		return
	}
	rows = append([][]string{head}, rows...)
	widths := make([]int, len(head))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], columns(cell))
		}
	}
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			line += cell + strings.Repeat(" ", widths[i]-columns(cell)+2)
		}
		fmt.Fprintln(a.Stdout, strings.TrimRight(line, " "))
	}
}

// Item writes what is known under a name, folded behind it.
func (a *Terminal) Item(name, format string, args ...any) {
	a.Say("%s", Fold(fmt.Sprintf("  %-11s ", name), a.Rewritten(fmt.Sprintf(format, args...))))
}

// Advise writes what somebody might do.
func (a *Terminal) Advise(advice []string) {
	if len(advice) == 0 {
		return
	}
	a.Say("\nAdvice:")
	for _, text := range advice {
		a.Say("%s", Fold("  * ", text))
	}
}

// Progress shows how much of a long work is done, where people watch; end clears it away.
func (a *Terminal) Progress() (tell func(done, all uint64), end func()) {
	return a.progressIn(func(n uint64) string { return fmt.Sprint(n) })
}

// progressIn does so in a unit.
func (a *Terminal) progressIn(unit func(uint64) string) (tell func(done, all uint64), end func()) {
	width, people := a.Width()
	if !people {
		return func(uint64, uint64) {}, func() {}
	}
	began := time.Now()
	return func(done, all uint64) {
		text := fmt.Sprintf(" %s of %s, %s", unit(done), unit(all), quantity.DurationText(time.Since(began).Round(time.Second)))
		fmt.Fprintf(a.Stdout, "\r\x1b[K%s%s", Bar(done, all, min(40, width-len(text)-3)), text)
	}, func() { fmt.Fprint(a.Stdout, "\r\x1b[K") }
}

// StatusLine is like Progress, for a line of text instead of a bar.
func (a *Terminal) StatusLine() (show func(format string, args ...any), end func()) {
	width, people := a.Width()
	_, end = a.Progress()
	var drawn time.Time
	return func(format string, args ...any) {
		if people && time.Since(drawn) > 2*DrawEvery {
			drawn = time.Now()
			fmt.Fprintf(a.Stdout, "\r\x1b[K%s", ClipLine(fmt.Sprintf(format, args...), width))
		}
	}, end
}

// Logger writes log records of a level and above for somebody who typed a command: the message, and what it was about,
// in one line.
func Logger(w io.Writer, least slog.Level) *slog.Logger {
	return LogTo(least, func(_ slog.Record, text string) { fmt.Fprintln(w, "sheaf: "+text) })
}

// LogTo hands log records to a function, each with its line of text.
func LogTo(least slog.Level, write func(r slog.Record, text string)) *slog.Logger {
	return slog.New(logHandler{least, write})
}

type logHandler struct {
	least slog.Level
	write func(r slog.Record, text string)
}

func (h logHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.least }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(at slog.Attr) bool {
		text += ": " + at.Value.String()
		return true
	})
	h.write(r, text)
	return nil
}

// What logs here needs neither of these.
func (h logHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h logHandler) WithGroup(string) slog.Handler      { return h }

// InRange refuses a flag's value that cannot be meant.
func InRange(flag string, n, least, most int64, unit string) error {
	if n >= least && n <= most {
		return nil
	}
	if unit != "" {
		unit = " " + unit
	}
	return Usagef("%s %d: expected %d to %d%s", flag, n, least, most, unit)
}

// OutliveReaders has a command that does something go on when who reads what it writes has ended: a log collector, tee,
// or the system's journal. The others end with their reader, as in a pipe to head.
func OutliveReaders() {
	outlivesReaders.Store(true)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// Warn writes a remark to standard error, with or without --json.
func (a *Terminal) Warn(format string, args ...any) {
	fmt.Fprintf(a.Stderr, "sheaf: "+format+"\n", args...)
}

// DrawEvery is the shortest time between two updates of a progress bar.
const DrawEvery = 100 * time.Millisecond

// ReadingBar is like Progress, for the bytes of files that are being read. Without a terminal, a long pass over them
// prints lines to standard error.
func (a *Terminal) ReadingBar() (tell func(read, all int64), end func()) {
	draw, end := a.progressIn(quantity.BytesText)
	every := DrawEvery
	if _, people := a.Width(); !people {
		every = 10 * time.Second
		draw = func(read, all uint64) { a.Warn("read %s of %s", quantity.BytesText(read), quantity.BytesText(all)) }
	}
	var drawn time.Time
	before := int64(math.MaxInt64)
	return func(read, all int64) {
		now := time.Now()
		if read <= before { // a pass begins
			drawn = now
		}
		before = read
		if now.Sub(drawn) >= every {
			drawn = now
			draw(uint64(read), uint64(all))
		}
	}, end
}
