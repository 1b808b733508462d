package gateway

import (
	"encoding/hex"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
)

// writer makes XML as BOINC's parser likes it: one element on each line.
type writer struct{ b []byte }

func (x *writer) raw(s string)     { x.b = append(x.b, s...) }
func (x *writer) open(tag string)  { x.raw("<" + tag + ">\n") }
func (x *writer) start(tag string) { x.raw("<" + tag + ">") }
func (x *writer) close(tag string) { x.raw("</" + tag + ">\n") }
func (x *writer) flag(tag string)  { x.raw("<" + tag + "/>\n") }

func (x *writer) flagIf(set bool, tag string) {
	if set {
		x.flag(tag)
	}
}

func (x *writer) hash(tag string, h state.BoincHash) { x.text(tag, hex.EncodeToString(h[:])) }

func (x *writer) text(tag, value string) {
	x.start(tag)
	x.escaped(value)
	x.close(tag)
}

func (x *writer) integer(tag string, n int64) {
	x.start(tag)
	x.b = strconv.AppendInt(x.b, n, 10)
	x.close(tag)
}

func (x *writer) decimal(tag string, f float64) {
	x.start(tag)
	x.b = strconv.AppendFloat(x.b, f, 'f', 6, 64)
	x.close(tag)
}

// escaped writes text that stays text. Other scripts go as UTF-8: the client knows no character references above 255.
func (x *writer) escaped(s string) {
	for _, r := range s {
		switch {
		case r == '<':
			x.raw("&lt;")
		case r == '>':
			x.raw("&gt;")
		case r == '&':
			x.raw("&amp;")
		case r == '"':
			x.raw("&quot;")
		case r < ' ' && r != '\n' && r != '\t', r == 0xfffe, r == 0xffff: // XML has none of these
			x.raw(" ")
		default:
			x.b = utf8.AppendRune(x.b, r)
		}
	}
}

// fileRef gives a file the name under which a program opens it.
type fileRef struct {
	name, openName         string // without an openName, the file keeps its own
	main, copied, optional bool
}

func (f fileRef) write(x *writer) {
	x.open("file_ref")
	x.text("file_name", f.name)
	if f.openName != "" {
		x.text("open_name", f.openName)
	}
	x.flagIf(f.main, "main_program")
	x.flagIf(f.copied, "copy_file")
	x.flagIf(f.optional, "optional")
	x.close("file_ref")
}

// send answers with what was written. The status is always 200: BOINC says inside what went wrong.
func (x *writer) send(w http.ResponseWriter) {
	w.Header().Set("Content-Length", strconv.Itoa(len(x.b)))
	answer.Send(w, http.StatusOK, "text/xml; charset=utf-8", "no-store", x.b)
}
