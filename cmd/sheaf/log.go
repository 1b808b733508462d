package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type logCommand struct {
	Show   logShowCommand   `cmd:"" help:"Show entries of the log."`
	Verify logVerifyCommand `cmd:"" help:"Check that nobody changed the log, and that its entries agree."`
	Prove  logProveCommand  `cmd:"" help:"Write a file that proves that an entry is in the log."`
	Check  logCheckCommand  `cmd:"" help:"Check such a proof, offline."`
	Mirror logMirrorCommand `cmd:"" help:"Copy the log into a folder, and keep the copy up to date."`
}

// wrongLog gives an error its exit code: a log that is not right is no failure to look.
func wrongLog(err error) error {
	if errors.Is(err, ledgerlog.ErrWrong) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	return err
}

type logShowCommand struct {
	From  *uint64 `help:"First entry to show, from 0. Default: show the newest." placeholder:"N"`
	Limit uint64  `help:"How many." default:"20" placeholder:"N"`
	logFlags
}

func (c *logShowCommand) Run(a *app) error {
	r, err := c.open(a)
	if err != nil {
		return err
	}
	from := r.Size - min(r.Size, c.Limit)
	if c.From != nil {
		from = *c.From
	}
	if from >= r.Size && !a.JSON {
		a.Say("The log of cluster %s has %s, and none from number %d on.", r.Origin, entriesText(r.Size), from)
	}
	return wrongLog(r.Entries(a.Context, from, from+min(c.Limit, r.Size), func(i uint64, text []byte) error {
		if a.JSON {
			a.Print(struct {
				Index uint64          `json:"index"`
				Entry json.RawMessage `json:"entry"`
			}{i, text})
			return nil
		}
		e, err := protocol.DecodeLogEntry(text)
		if err == nil {
			a.Say("%6d  %s  %-8s %s", i, dateText(e.Time), e.Kind, announcedText(e, text))
		}
		return err
	}))
}

func entriesText(n uint64) string { return terminal.Count(n, "entry", "entries") }

// announcedText is an entry in words.
func announcedText(e protocol.LogEntry, text []byte) string {
	switch w := e.What.(type) {
	case *protocol.AnnouncedRelease:
		return releaseText(w)
	case *protocol.AnnouncedEpoch:
		if w.Key.IsZero() {
			return fmt.Sprintf("lots of epoch %d will be drawn by the key with the hash %s", w.Epoch, w.Hash)
		}
		return fmt.Sprintf("lots of epoch %d were drawn by the key %s", w.Epoch, w.Key)
	case *protocol.AnnouncedVerdict:
		return fmt.Sprintf("results of %s for program %s count no more, because of task %d of level %d of job %s", identity.Name(w.Host), w.Program.Short(), w.Task, w.Level, w.Job)
	case *protocol.AnnouncedErratum:
		then := "it is computed again"
		if w.Now != nil {
			then = fmt.Sprintf("right is %s with output %s", w.Now.Exit, w.Now.Output.Short())
		}
		return fmt.Sprintf("task %d of level %d of job %s was wrong (%s with output %s); %s", w.Task, w.Level, w.Job, w.Was.Exit, w.Was.Output.Short(), then)
	case *protocol.AnnouncedPolicy:
		return fmt.Sprintf("version %d of the policy holds from %s on", w.Policy.Version, dateText(w.From))
	case *protocol.AnnouncedClass:
		then := ""
		if w.Until != 0 {
			then = " until " + dateText(w.Until)
		}
		return fmt.Sprintf("project %s is in the class %v%s", w.Project, w.Class, then)
	case *protocol.AnnouncedVersion:
		return versionText(w)
	case *protocol.AnnouncedVouch:
		return fmt.Sprintf("account %s is vouched for by %s", identity.Name(w.Account), identity.Name(w.By))
	case *protocol.AnnouncedKnown:
		return fmt.Sprintf("account %s is vouched for by the operator %s", identity.Name(w.Account), identity.Name(w.By))
	case *protocol.AnnouncedOperator:
		return roleText(w)
	case *protocol.AnnouncedBan:
		return banText(w)
	case *protocol.AnnouncedCancel:
		return fmt.Sprintf("job %s is cancelled by the operator %s", w.Job, identity.Name(w.By))
	case *protocol.AnnouncedNotice:
		return noticeText(w)
	case *protocol.AnnouncedForget:
		return forgetText(w)
	case *protocol.AnnouncedDay:
		return dayText(w)
	case *protocol.AnnouncedConcentration:
		return fmt.Sprintf("on %s the concentration of %s was %d of 10,000 by country and %d by account; that of accepted results %d and %d",
			dayName(w.Day), terminal.Plural(w.Hosts, "machine"), w.Regions.Hosts, w.Operators.Hosts, w.Regions.Decisions, w.Operators.Decisions)
	case *protocol.AnnouncedAgreement, *protocol.AnnouncedBill:
		return termsText(w)
	case *protocol.AnnouncedRestore:
		return fmt.Sprintf("cluster %s goes on from a backup: later entries of the old log are lost", w.Cluster)
	}
	return string(text)
}

func releaseText(r *protocol.AnnouncedRelease) string {
	out := fmt.Sprintf("job %s, level %d: %s from %d on final", r.Job, r.Level, terminal.Plural(r.Tasks, "task"), r.First)
	if r.Late > 0 {
		out += fmt.Sprintf(", %d not yet", r.Late)
	}
	if r.Failed > 0 {
		out += fmt.Sprintf(", %d failed", r.Failed)
	}
	if r.Errors > 0 {
		out += fmt.Sprintf(", %d ended with an error", r.Errors)
	}
	if !r.LevelRoot.IsZero() {
		out += fmt.Sprintf("; root of the level %s", r.LevelRoot)
	}
	return out
}

// versionText says which program may run on volunteers' machines.
func versionText(v *protocol.AnnouncedVersion) string {
	kind := "WebAssembly"
	if v.Native != "" {
		kind = "native for " + v.Native
	}
	return fmt.Sprintf("app %s of project %s has the program %s: %s, %s", v.App, v.Project, v.Program, kind, quantity.BytesText(int64(v.Size)))
}

// dayText says who had how much of a day.
func dayText(d *protocol.AnnouncedDay) string {
	out := fmt.Sprintf("on %s the fleet did %d credits of work", dayName(d.Day), d.Used)
	for _, c := range d.Classes {
		if c.Used > 0 && d.Used > 0 {
			out += fmt.Sprintf(", %.1f %% for the class %v", 100*float64(c.Used)/float64(d.Used), c.Class)
		}
	}
	return out
}

// dayName is a day of cluster time.
func dayName(day uint32) string {
	return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
}

func dateText(t task.Millis) string {
	return time.UnixMilli(int64(t)).UTC().Format("2006-01-02 15:04:05")
}

type logMirrorCommand struct {
	To  string `arg:"" name:"dir" help:"Folder for the copy: a new or empty one, or one with an earlier copy." type:"path" placeholder:"DIR"`
	Key string `help:"The log's key, if you know it. Default: the key beside the log." placeholder:"KEY"`
	serverFlags
}

// logMirrored is what --json prints.
type logMirrored struct {
	OK     bool        `json:"ok"`
	Origin string      `json:"cluster"`
	Key    string      `json:"key"`
	Size   uint64      `json:"entries"`
	New    uint64      `json:"new"`
	Root   task.Digest `json:"root"`
}

func (c *logMirrorCommand) Run(a *app) error {
	terminal.OutliveReaders()
	from := logFlags{Key: c.Key, serverFlags: c.serverFlags}
	files, err := from.files(a)
	if err != nil {
		return err
	}
	if err := from.findKey(a.Context, files); err != nil {
		return err
	}
	tell, end := a.Progress()
	m, err := ledgerlog.Mirror(a.Context, files, from.Key, ledgerlog.Folder(c.To), tell)
	end()
	if err != nil {
		return wrongLog(err)
	}
	v := logMirrored{OK: true, Origin: m.Origin, Key: from.Key, Size: m.Size, New: m.Size - m.Before, Root: m.Root}
	a.Print(v)
	a.Say("Copied the log of cluster %s, with %s, to %s. %d are new.", v.Origin, entriesText(v.Size), c.To, v.New)
	a.Say("Check it at any time, offline, with: sheaf log verify --dir %s", terminal.ShellWord(c.To))
	return nil
}

type logProveCommand struct {
	Entry uint64 `arg:"" help:"Number of the entry; sheaf log show lists them." placeholder:"N"`
	To    string `help:"File for the proof." required:"" type:"path" placeholder:"FILE"`
	logFlags
}

func (c *logProveCommand) Run(a *app) error {
	r, err := c.open(a)
	if err != nil {
		return err
	}
	p, err := r.Prove(a.Context, c.Entry)
	if err != nil {
		return wrongLog(err)
	}
	if err := fsutil.Save(c.To, p.Text(), 0o644); err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	a.Print(proofOf(p, c.Key))
	a.Say("Entry %d of the log of cluster %s, with its proof, is in %s.", p.Index, p.Origin, c.To)
	a.Say("Check it at any time, offline, with: sheaf log check %s --key %s", terminal.ShellWord(c.To), c.Key)
	return nil
}

type logCheckCommand struct {
	File string `arg:"" help:"File that sheaf log prove wrote." type:"path" placeholder:"FILE"`
	Key  string `help:"The log's key, as you know it from its cluster." required:"" placeholder:"KEY"`
}

func (c *logCheckCommand) Run(a *app) error {
	text, err := fsutil.ReadSmall(a.Context, c.File, ledgerlog.MaxProof)
	if err != nil {
		return err
	}
	p, err := ledgerlog.OpenProof(text, c.Key)
	if err != nil {
		return wrongLog(fmt.Errorf("%s: %w", c.File, err))
	}
	if a.JSON {
		a.Print(proofOf(p, c.Key))
		return nil
	}
	e, err := protocol.DecodeLogEntry(p.Entry)
	if err != nil {
		return err
	}
	a.Say("Verified: this is entry %d of the log of cluster %s:", p.Index, p.Origin)
	a.Say("%s  %s", e.Kind, announcedText(e, p.Entry))
	return nil
}

// provedEntry is what --json prints.
type provedEntry struct {
	OK     bool            `json:"ok"`
	Origin string          `json:"cluster"`
	Key    string          `json:"key"`
	Index  uint64          `json:"index"`
	Entry  json.RawMessage `json:"entry"`
}

func proofOf(p *ledgerlog.Proof, key string) provedEntry {
	return provedEntry{true, p.Origin, key, p.Index, p.Entry}
}

// logFlags say which log is read.
type logFlags struct {
	Key string `help:"The log's key, if you know it. Default: the key beside the log." placeholder:"KEY"`
	Dir string `help:"Read a copy made with sheaf log mirror, offline." type:"path" placeholder:"DIR"`
	serverFlags
}

// open finds the log and reads its newest checkpoint.
func (f *logFlags) open(a *app) (*ledgerlog.Reader, error) {
	files, err := f.files(a)
	if err != nil {
		return nil, err
	}
	r, err := f.read(a.Context, files)
	return r, wrongLog(err)
}

// files finds the log's files: in a folder, on a web server that has a copy, or at a cluster.
func (f *logFlags) files(a *app) (ledgerlog.Source, error) {
	if f.Dir != "" {
		return ledgerlog.Folder(f.Dir), nil
	}
	s, err := f.reader(a)
	if err != nil && len(f.Server) == 1 && !errors.Is(err, remote.ErrUnreachable) {
		if w := (webFiles{strings.TrimRight(f.Server[0], "/") + "/", f.Timeout}); w.isLog(a.Context, f) {
			return w, nil
		}
	}
	return logFiles{s}, err
}

// read reads the newest checkpoint of a log, by the key beside it if none is known.
func (f *logFlags) read(ctx context.Context, files ledgerlog.Source) (*ledgerlog.Reader, error) {
	if err := f.findKey(ctx, files); err != nil {
		return nil, err
	}
	return ledgerlog.Open(ctx, files, f.Key)
}

func (f *logFlags) findKey(ctx context.Context, files ledgerlog.Source) error {
	if f.Key != "" {
		return nil
	}
	b, err := files.Read(ctx, "key", 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("there is no log: %w; to copy a cluster's: sheaf log mirror DIR --server URL", err)
	}
	f.Key = string(bytes.TrimSpace(b))
	return err
}

// logFiles are the files of a cluster's log.
type logFiles struct{ *session }

// Read gets one, of at most limit bytes.
func (l logFiles) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	return l.read(ctx, protocol.PathLog+path, limit)
}

// webFiles are those of a copy of a log on a web server that knows nothing of Sheaf.
type webFiles struct {
	base    string
	timeout time.Duration // for one file
}

// isLog reports whether there is one.
func (w webFiles) isLog(ctx context.Context, f *logFlags) bool {
	if !strings.HasPrefix(w.base, "https://") && !f.PlainHTTP && !remote.IsLoopback(w.base) {
		return false
	}
	b, err := w.Read(ctx, "checkpoint", 64<<10)
	return err == nil && bytes.Contains(b, []byte("\n\n— "))
}

// Read gets one, of at most limit bytes.
func (w webFiles) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.base+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound, http.StatusGone:
		return nil, fmt.Errorf("%s%s: %s: %w", w.base, path, resp.Status, fs.ErrNotExist)
	default:
		return nil, fmt.Errorf("%s%s: the web server says %s", w.base, path, resp.Status)
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", w.base, path, err)
	}
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("%s%s has more than %d bytes", w.base, path, limit)
	}
	return b, nil
}
