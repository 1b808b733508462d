package formats

import (
	"bytes"
	"encoding/pem"
	"errors"
	"io"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A result file has a record for each attempt, in the job's order: a frame with its report, and behind it, where the
// report does not hold the outputs, their bytes in the order of its list.
const (
	frameReport uint16 = 64

	// maxReport bounds a frame with a report, in bytes: the longest list of outputs, those that are inline, a trail and a note.
	maxReport = 512 << 10
)

// EncodeReport begins a record. The outputs that Attached lists have to follow.
func EncodeReport(r *protocol.Report) []byte { return wire.SealValue(frameReport, r) }

// Attached lists the outputs that follow a report in its record: all of them, or none if the report holds them.
func Attached(r *protocol.Report) (task.OutputList, error) {
	if r.Failure != protocol.FailureNone || len(r.Inline) > 0 {
		return nil, nil
	}
	return task.DecodeOutputList(r.Outputs)
}

// Keep takes an output that is too large for its report. It need not read all of content. The bytes are held against
// the digest only afterwards: they count once ReadResult has returned without an error.
type Keep func(attempt task.AttemptID, f task.OutputFile, content io.Reader) error

// ReadResult reads a result file to its end, and returns its reports. It hands attached outputs to keep, unless that is
// nil. Errors of r and of keep come back as they are; all others wrap ErrMalformed. The caller bounds r by
// Job.ResultBound.
func ReadResult(r io.Reader, keep Keep) (reports []protocol.Report, err error) {
	for {
		kind, payload, err := wire.ReadFrame(r, maxReport)
		switch {
		case errors.Is(err, wire.ErrMalformed), errors.Is(err, io.ErrUnexpectedEOF):
			return nil, malformed("result file: %w", err)
		case errors.Is(err, io.EOF) && len(reports) == 0:
			return nil, malformed("result file is empty")
		case errors.Is(err, io.EOF):
			return reports, nil
		case err != nil:
			return nil, err
		case kind != frameReport:
			return nil, malformed("result file: expected a report, got a frame of kind %d", kind)
		case len(reports) == MaxAttempts:
			return nil, malformed("result file: more than %d reports", MaxAttempts)
		}
		var report protocol.Report
		if err := wire.UnmarshalLax(payload, &report); err != nil {
			return nil, malformed("result file: %w", err)
		}
		if err := readAttached(r, &report, keep); err != nil {
			return nil, err
		}
		reports = append(reports, report)
	}
}

func readAttached(r io.Reader, report *protocol.Report, keep Keep) error {
	list, err := Attached(report)
	if err != nil {
		return malformed("result of attempt %d: %w", report.Attempt, err)
	}
	for _, f := range list {
		sum, rest := hashing.New(), &io.LimitedReader{R: r, N: f.Size}
		content := io.TeeReader(rest, sum)
		if keep != nil {
			if err := keep(report.Attempt, f, content); err != nil {
				return err
			}
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
		if rest.N > 0 || sum.Digest() != f.Digest {
			return malformed("result of attempt %d: output %q does not match its listed size or digest", report.Attempt, f.Name)
		}
	}
	return nil
}

// MaxInStderr is the size up to which a result file travels in standard error and needs no upload, in bytes. BOINC's
// client reports the last 63 KiB of that stream, and the text is a third longer. No such file has attached bytes.
const MaxInStderr = 40 << 10

const stderrBlock = "SHEAF RESULT"

// ForStderr is a small result file as text: a PEM block, which means nothing to XML.
func ForStderr(result []byte) []byte {
	return append([]byte("\n"), pem.EncodeToMemory(&pem.Block{Type: stderrBlock, Bytes: result})...)
}

// FromStderr finds a result file in what a client reports as stderr_out. The last one counts: an application that was
// killed while it wrote one writes it again.
func FromStderr(text []byte) (result []byte, found bool) {
	at := bytes.LastIndex(text, []byte("-----BEGIN "+stderrBlock+"-----"))
	if at < 0 || len(text)-at > 2*MaxInStderr {
		return nil, false
	}
	block, _ := pem.Decode(text[at:])
	if block == nil || block.Type != stderrBlock || len(block.Bytes) > MaxInStderr {
		return nil, false
	}
	return block.Bytes, true
}
