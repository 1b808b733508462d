package certificates

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
)

// Status implements front.Source.
func (s *Source) Status() (status front.Status) {
	c, failure, now := s.announced(), s.lastFailure(), s.front.Now()
	if c != nil {
		// Certificates are usually renewed when a third of their time is left, or a month.
		early := min(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/6, 14*24*time.Hour)
		status = front.Status{End: c.Leaf.NotAfter, Due: now.After(c.Leaf.NotAfter.Add(-early)), Trouble: checkDates(c.Leaf, now)}
	} else if failure != nil {
		status.Trouble = fmt.Errorf("%w. Until then, only the cluster's own certificate is served", failure)
	}
	switch end := date(status.End); {
	case failure != nil && c != nil:
		status.Warning = fmt.Sprintf("%v. The previous certificate stays in use; its expiry date is %s", failure, end)
	case status.Trouble != nil:
		status.Warning = status.Trouble.Error()
	case status.Due && s.acme != nil:
		status.Warning = fmt.Sprintf("the certificate expires on %s and has not been renewed; %s", end, acmeAdvice)
	case status.Due:
		status.Warning = fmt.Sprintf("the certificate in %s expires on %s; renew it", s.files.cert, end)
	}
	return status
}

func (s *Source) lastFailure() error {
	if err := s.failure.Load(); err != nil {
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
func (s *Source) remind() {
	text, now := s.Status().Warning, s.front.Now()
	if text == s.said.text && now.Sub(s.said.at) < remindEvery {
		return
	}
	s.said = reminder{text, now}
	if text != "" {
		s.front.Logger.Warn(text)
	}
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
