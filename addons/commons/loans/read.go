package loans

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
)

// Limits of what a partner sends, in bytes. Package publiclog limits its tiles.
const (
	maxHint       = 4 << 10
	maxCheckpoint = 1 << 10 // it is copied into this cluster's log
)

// partnerLog reads one partner's log. Nothing that the partner sends is trusted.
type partnerLog struct {
	partner Partner
	key     string               // from the agreement
	lender  string               // this cluster's key
	seen    publiclog.Checkpoint // the latest that was verified
}

// Read implements publiclog.Source.
func (p *partnerLog) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	return p.partner.Read(ctx, protocol.PathLog+path, limit)
}

// hint asks the partner where its latest entry about this cluster is.
func (p *partnerLog) hint(ctx context.Context) (hint protocol.LatestBorrowed, err error) {
	b, err := p.partner.Read(ctx, protocol.PathLatestBorrowed+"?lender="+url.QueryEscape(p.lender), maxHint)
	if err == nil {
		err = json.Unmarshal(b, &hint)
	}
	return hint, err
}

// receipt proves an entry, and returns this cluster's total, which must be between the last total and maxCredit.
func (p *partnerLog) receipt(ctx context.Context, entry uint64, last protocol.Given, maxCredit float64) (protocol.Receipt, error) {
	log, err := p.open(ctx)
	if err != nil {
		return protocol.Receipt{}, err
	}
	r := protocol.Receipt{Lender: p.lender, Entry: entry, Checkpoint: string(log.Signed)}
	r.Total, err = p.total(ctx, log, entry)
	switch {
	case err != nil:
		return r, err
	case !r.Total.Covers(last):
		return r, flag(protocol.LoanLowered, "the total was %+v, and is now %+v", last, r.Total)
	case float64(r.Total.Credit) > maxCredit:
		return r, flag(protocol.LoanImpossible, "this cluster's machines cannot have earned %d credits since the agreement began", r.Total.Credit)
	}
	return r, nil
}

// open reads the latest checkpoint, and proves that it extends the previous one.
func (p *partnerLog) open(ctx context.Context) (*publiclog.Reader, error) {
	log, err := publiclog.Open(ctx, p, p.key)
	if err != nil {
		return nil, err
	}
	if len(log.Signed) > maxCheckpoint {
		return nil, flag(protocol.LoanUnproven, "the checkpoint has %d bytes, but the limit is %d", len(log.Signed), maxCheckpoint)
	}
	if p.seen.Size > 0 {
		err = log.Extends(ctx, p.seen)
	}
	if err != nil {
		return nil, err
	}
	p.seen = log.Checkpoint
	return log, nil
}

func (p *partnerLog) total(ctx context.Context, log *publiclog.Reader, entry uint64) (total protocol.Given, err error) {
	if entry == 0 {
		return total, nil
	}
	if entry >= log.Size {
		return total, flag(protocol.LoanUnproven, "the log has no entry %d", entry)
	}
	proof, err := log.Prove(ctx, entry)
	if err != nil {
		return total, err
	}
	e, err := protocol.DecodeLogEntry(proof.Entry)
	borrowed, ok := e.What.(*protocol.AnnouncedBorrowed)
	if ok {
		total, ok = borrowed.Of(p.lender)
	}
	switch {
	case err != nil || !ok:
		return total, flag(protocol.LoanUnproven, "entry %d has no valid total for this cluster", entry)
	case total.Results > total.Credit || total.Credit > borrowed.Earned:
		return total, flag(protocol.LoanImpossible, "entry %d has a total of %+v, out of %d credits", entry, total, borrowed.Earned)
	}
	return total, nil
}

// flagged is an error with a known problem.
type flagged struct {
	error
	problem protocol.LoanProblem
}

func flag(problem protocol.LoanProblem, format string, args ...any) error {
	return flagged{fmt.Errorf(format, args...), problem}
}

// downOrBehind reports whether an honest coordinator could have caused an error.
func downOrBehind(err error) bool {
	wrong, ok := errors.AsType[*publiclog.Wrong](err)
	return ok && wrong.Fault == publiclog.FaultRewind || problemOf(err) == protocol.LoanUnreachable
}

// problemOf classifies an error. Only the class is published, because the text may quote the partner.
func problemOf(err error) protocol.LoanProblem {
	if f, ok := errors.AsType[flagged](err); ok {
		return f.problem
	}
	wrong, ok := errors.AsType[*publiclog.Wrong](err)
	if !ok {
		return protocol.LoanUnreachable
	}
	switch wrong.Fault {
	case publiclog.FaultSignature, publiclog.FaultOther:
		return protocol.LoanKeyChanged
	case publiclog.FaultFork, publiclog.FaultRewind:
		return protocol.LoanForked
	}
	return protocol.LoanUnproven
}
