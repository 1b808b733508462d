package verify

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
)

// Comparison is what two clusters' logs say about lending to each other.
type Comparison struct {
	OK    bool    `json:"ok"`
	Loans [2]Loan `json:"loans"` // from the first cluster to the second, and back
}

// Loan compares one direction. The lender's figure may lag behind the borrower's.
type Loan struct {
	Lender   string               `json:"lender"`
	Borrower string               `json:"borrower"`
	Lent     protocol.Given       `json:"lent"`     // according to the lender's log
	Borrowed protocol.Given       `json:"borrowed"` // according to the borrower's log
	Matched  int                  `json:"matched"`  // entries of the lender that the borrower's log confirms
	Skipped  int                  `json:"skipped"`  // entries from before either cluster changed its key
	Flag     protocol.LoanProblem `json:"flag,omitempty"`
	Problems []string             `json:"problems,omitempty"`
}

// Compare checks each figure that either cluster has copied from the other's log against the original.
func Compare(ctx context.Context, first, second *publiclog.Reader) (*Comparison, error) {
	a, err := readSide(ctx, first, second)
	if err != nil {
		return nil, err
	}
	b, err := readSide(ctx, second, first)
	if err != nil {
		return nil, err
	}
	c := &Comparison{OK: true}
	for i, pair := range [][2]*side{{a, b}, {b, a}} {
		c.Loans[i], err = compareLoan(ctx, pair[0], pair[1])
		if err != nil {
			return nil, err
		}
		c.OK = c.OK && len(c.Loans[i].Problems) == 0
	}
	return c, nil
}

// side is what one log says about the other cluster.
type side struct {
	log      *publiclog.Reader
	lent     []lentEntry
	borrowed map[uint64]protocol.Given // by entry
	latest   protocol.Given            // of borrowed
	faults   []audit.Contradiction     // in the entries of borrowed
}

type lentEntry struct {
	index uint64
	*protocol.AnnouncedLent
}

func readSide(ctx context.Context, log, other *publiclog.Reader) (*side, error) {
	s := &side{log: log, borrowed: map[uint64]protocol.Given{}}
	check := audit.New(0, func(c audit.Contradiction) {
		if _, relevant := s.borrowed[c.Entry]; relevant && len(s.faults) < maxProblems {
			s.faults = append(s.faults, c)
		}
	})
	return s, log.Entries(ctx, 0, log.Size, func(i uint64, text []byte) error {
		e, err := protocol.DecodeLogEntry(text)
		if err != nil {
			return fmt.Errorf("%w: entry %d of cluster %s: %w", publiclog.ErrWrong, i, log.Origin, err)
		}
		if l, ok := e.What.(*protocol.AnnouncedLent); ok && strings.HasPrefix(l.Borrower, other.Origin+"+") {
			s.lent = append(s.lent, lentEntry{i, l})
		}
		if b, ok := e.What.(*protocol.AnnouncedBorrowed); ok {
			for _, l := range b.Lenders {
				if l.Lender == other.Key {
					s.borrowed[i], s.latest = l.Given, l.Given
				}
			}
		}
		check.Read(text)
		return nil
	})
}

func compareLoan(ctx context.Context, lender, borrower *side) (Loan, error) {
	l := Loan{Lender: lender.log.Key, Borrower: borrower.log.Key, Borrowed: borrower.latest}
	for _, fault := range borrower.faults {
		l.addProblem("the borrower's %v", fault)
	}
	knowsKey := false
	for _, e := range lender.lent {
		knowsKey = knowsKey || e.Borrower == l.Borrower
		if e.Borrower != l.Borrower || e.Lender != "" && e.Lender != l.Lender {
			l.Skipped++
			continue
		}
		l.Lent, l.Flag = e.Total, e.Problem
		if e.Receipt == (protocol.Receipt{}) { // a problem before the first figure
			continue
		}
		problem, err := borrower.contradicts(ctx, &e.Receipt)
		switch {
		case err != nil:
			return l, err
		case problem != "":
			l.addProblem("the lender's entry %d %s", e.index, problem)
		default:
			l.Matched++
		}
	}
	if l.Skipped > 0 && !knowsKey {
		l.addProblem("the lender knows the borrower by another key; the borrower was restored from a backup, or this is a different cluster")
	}
	if l.Flag != "" && l.Flag != protocol.LoanUnreachable {
		l.addProblem("the lender has flagged the borrower: %.100s", l.Flag.Text())
	}
	return l, nil
}

func (l *Loan) addProblem(format string, args ...any) {
	if len(l.Problems) < maxProblems {
		l.Problems = append(l.Problems, fmt.Sprintf(format, args...))
	}
}

// contradicts says how the borrower's log differs from a lender's receipt, or returns "" if they agree.
func (s *side) contradicts(ctx context.Context, r *protocol.Receipt) (string, error) {
	cited, err := publiclog.OpenCheckpoint([]byte(r.Checkpoint), s.log.Key)
	if err != nil {
		return "cites a checkpoint that the borrower did not sign", nil
	}
	err = s.log.Extends(ctx, cited)
	switch original := s.borrowed[r.Entry]; {
	case cited.Size > s.log.Size:
		return fmt.Sprintf("cites a checkpoint of %d entries, but the borrower's log has only %d; it was truncated, or this copy is out of date", cited.Size, s.log.Size), nil
	case errors.Is(err, publiclog.ErrWrong):
		return "cites a checkpoint that the borrower signed, but its log now contradicts that checkpoint", nil
	case err != nil:
		return "", err
	case original != r.Total:
		return fmt.Sprintf("claims %d results and %d credits, but the borrower's entry %d has %d and %d", r.Total.Results, r.Total.Credit, r.Entry, original.Results, original.Credit), nil
	}
	return "", nil
}
