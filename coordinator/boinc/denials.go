package boinc

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sheafgrid/sheaf/protocol"
)

// errorNumber is one of BOINC's, by which its programs choose their own words.
type errorNumber int64

const (
	errorOther      errorNumber = -1
	errorNoAccount  errorNumber = -136
	errorNotUnique  errorNumber = -137
	errorDown       errorNumber = -183 // "try again later"
	errorName       errorNumber = -188
	errorEmail      errorNumber = -205
	errorPassword   errorNumber = -206
	errorNoCreation errorNumber = -208
	errorNoConsent  errorNumber = -242
)

// denial says to a person why something was not done with an account.
type denial struct {
	number errorNumber
	text   string
}

func (d *denial) Error() string { return d.text }

func deny(number errorNumber, format string, args ...any) error {
	return &denial{number, fmt.Sprintf(format, args...)}
}

// denialOf is any error as a person is told it.
func (s *Server) denialOf(err error) *denial {
	if d, ok := errors.AsType[*denial](err); ok {
		return d
	}
	switch e := protocol.AsError(err); e.Code {
	case protocol.CodeInternal:
		s.cfg.Logger.Warn("a request for a BOINC account failed", "error", err)
		fallthrough
	case protocol.CodeNoLeader, protocol.CodeOverloaded:
		return &denial{errorDown, "The project cannot do this just now. Try again in a minute."}
	default:
		return &denial{errorOther, "This cannot be done: " + e.Text + "."}
	}
}

// status is the denial for a browser. BOINC's programs always get 200.
func (d *denial) status() int {
	if d.number == errorDown {
		return http.StatusServiceUnavailable
	}
	return http.StatusUnprocessableEntity
}

func (d *denial) write(x *writer, tag string) {
	x.open(tag)
	x.integer("error_num", int64(d.number))
	x.text("error_msg", d.text)
	x.close(tag)
}
