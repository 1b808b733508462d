package front

import (
	"fmt"
	"time"
)

// End returns when the external certificate expires, and whether its renewal is overdue. The time is zero if there is none.
func (f *Front) End() (end time.Time, due bool) {
	c := f.announced()
	if c == nil {
		return end, false
	}
	// Certificates are usually renewed when a third of their time is left, or a month.
	early := min(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/6, 14*24*time.Hour)
	return c.Leaf.NotAfter, f.cfg.Now().After(c.Leaf.NotAfter.Add(-early))
}

// Trouble returns why browsers do not get the valid external certificate that the operator asked for, or nil.
func (f *Front) Trouble() error {
	if c := f.announced(); c != nil {
		return checkDates(c.Leaf, f.cfg.Now())
	}
	if err := f.lastFailure(); err != nil {
		return fmt.Errorf("%w. Until then, only the cluster's own certificate is served", err)
	}
	return nil
}

func (f *Front) lastFailure() error {
	if f == nil {
		return nil
	}
	if err := f.failure.Load(); err != nil {
		return *err
	}
	return nil
}

const remindEvery = 24 * time.Hour

type reminder struct {
	text string
	at   time.Time
}

// remind logs a problem with the certificate when it arises, and then once a day.
func (f *Front) remind() {
	text, now := f.Warning(), f.cfg.Now()
	if text == f.said.text && now.Sub(f.said.at) < remindEvery {
		return
	}
	f.said = reminder{text, now}
	if text != "" {
		f.cfg.Logger.Warn(text)
	}
}

// Warning describes a problem with the certificate and its remedy, or returns "".
func (f *Front) Warning() string {
	end, due := f.End()
	trouble, failure := f.Trouble(), f.lastFailure()
	switch {
	case failure != nil && !end.IsZero():
		return fmt.Sprintf("%v. The previous certificate stays in use; its expiry date is %s", failure, date(end))
	case trouble != nil:
		return trouble.Error()
	case due && f.acme != nil:
		return fmt.Sprintf("the certificate expires on %s and has not been renewed; %s", date(end), acmeAdvice)
	case due:
		return fmt.Sprintf("the certificate in %s expires on %s; renew it", f.files.cert, date(end))
	}
	return ""
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
