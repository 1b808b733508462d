package main

import (
	"cmp"
	"fmt"
	"math"

	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog/audit"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

type logVerifyCommand struct {
	Since   string `help:"File with an earlier checkpoint. Checks that the log continues it, and reads only what is new." type:"path" placeholder:"FILE"`
	OldKey  string `help:"With --since: the key that the log had then, if the cluster was restored from a backup since." name:"since-key" placeholder:"KEY"`
	Save    string `help:"File for the new checkpoint, for --since next time. It may be the same file." type:"path" placeholder:"FILE"`
	Sheaves bool   `help:"Also compare the log with the evidence for results that the cluster keeps, and repeat the lotteries that chose which results to check."`
	logFlags
}

// logVerified is what --json prints.
type logVerified struct {
	OK       bool                  `json:"ok"`
	Origin   string                `json:"cluster"`
	Key      string                `json:"key"`
	Size     uint64                `json:"entries"`
	Root     task.Digest           `json:"root"`
	Since    *uint64               `json:"since,omitempty"`   // entries of the earlier checkpoint
	Read     uint64                `json:"read"`              // entries that were proved
	Unknown  uint64                `json:"unknown,omitempty"` // of these, such as this program does not know
	Checked  audit.Tally           `json:"checked"`
	Evidence *logEvidence          `json:"evidence,omitempty"`
	Problems []audit.Contradiction `json:"problems,omitempty"`
	More     int                   `json:"more_problems,omitempty"`
}

// mostProblems is how many are shown.
const mostProblems = 100

func (c *logVerifyCommand) Run(a *app) error {
	if c.OldKey != "" && c.Since == "" {
		return terminal.Usagef("--since-key is the key of an earlier checkpoint: name that with --since FILE")
	}
	var earlier []byte
	if c.Since != "" {
		var err error
		if earlier, err = fsutil.ReadSmall(a.Context, c.Since, ledgerlog.MaxProof); err != nil {
			return fmt.Errorf("--since: %w", err)
		}
	}
	r, err := c.open(a)
	if err != nil {
		return err
	}
	v := logVerified{Origin: r.Origin, Key: c.Key, Size: r.Size, Root: r.Root}
	if c.Since != "" {
		old, err := ledgerlog.OpenCheckpoint(earlier, cmp.Or(c.OldKey, c.Key))
		if err != nil {
			return wrongLog(fmt.Errorf("--since %s: %w; if the cluster was restored from a backup since, its log has another key: give the earlier one with --since-key", c.Since, err))
		}
		if err := r.Extends(a.Context, old); err != nil {
			return wrongLog(fmt.Errorf("--since %s: %w", c.Since, err))
		}
		v.Since = &old.Size
	}
	said, err := v.read(a, r, c.Sheaves)
	if err != nil {
		return wrongLog(err)
	}
	if c.Sheaves {
		if err := c.hold(a, &v, said); err != nil {
			return err
		}
	}
	v.OK = len(v.Problems) == 0
	if c.Save != "" && v.OK {
		if err := fsutil.Save(c.Save, r.Signed, 0o644); err != nil {
			return fmt.Errorf("--save: %w", err)
		}
	}
	a.Print(v)
	v.show(a)
	if !v.OK {
		return terminal.Told(terminal.ExitInvalid)
	}
	return nil
}

// read reads what is behind an earlier checkpoint, or everything, and checks what it says.
func (v *logVerified) read(a *app, r *ledgerlog.Reader, gather bool) (*logged, error) {
	from := uint64(0)
	if v.Since != nil {
		from = *v.Since
	}
	tell, end := a.Progress()
	defer end()
	check := audit.New(from, v.add)
	var said *audit.Evidence
	if gather {
		said = check.Gather()
	}
	err := r.Entries(a.Context, from, r.Size, func(_ uint64, text []byte) error {
		if v.Read++; v.Read%1000 == 0 {
			tell(v.Read, r.Size-from)
		}
		check.Read(text)
		return nil
	})
	check.End(r.Origin)
	v.Unknown, v.Checked = check.Unknown, check.Tally()
	return &logged{said, check.Keys()}, err
}

func (v *logVerified) add(c audit.Contradiction) {
	if len(v.Problems) == mostProblems {
		v.More++
		return
	}
	v.Problems = append(v.Problems, c)
}

func (v *logVerified) show(a *app) {
	for _, p := range v.Problems {
		a.Say("WRONG  %v", p)
	}
	if v.More > 0 {
		a.Say("WRONG  and %s more", terminal.Plural(v.More, "problem"))
	}
	if v.OK {
		a.Say("Verified: the log of cluster %s has %s, under the root that it signed.", v.Origin, entriesText(v.Size))
	} else {
		a.Say("NOT verified: cluster %s signed this log, but its entries contradict each other. Ask its operator, and keep a copy: sheaf log mirror DIR", v.Origin)
	}
	if v.Since != nil {
		a.Say("It continues the earlier checkpoint of %s. Read %d new ones.", entriesText(*v.Since), v.Read)
	}
	c := &v.Checked
	a.Say("Correct bills: %d. Promised times: %d kept, %d broken.", c.Bills, c.Kept, c.Broken)
	a.Say("Days on which each class got its guaranteed share: %d of %d.", c.Floors, c.Days)
	a.Say("Consistent releases: %d. Lottery keys chosen before the draw: %d.", c.Releases, c.Keys)
	if c.Unsure > 0 {
		a.Say("Bills, days and keys that could not be checked without earlier entries: %d.", c.Unsure)
	}
	if v.Evidence != nil {
		v.Evidence.show(a)
	}
	if v.Unknown > 0 {
		a.Say("Not checked: %s of kinds that this program does not know. A newer one may know them.", entriesText(v.Unknown))
	}
	a.Say("Root:  %s", v.Root)
	a.Say("Key:   %s", v.Key)
}

// logged is what a log says that the evidence for results can show.
type logged struct {
	said *audit.Evidence
	keys map[uint64]task.Digest // by which lots were drawn, by epoch
}

// logEvidence says what came of holding the evidence against the log.
type logEvidence struct {
	Chunks    uint64 `json:"chunks"`               // of tasks, whose sheaves were held against the log
	Missing   uint64 `json:"missing,omitempty"`    // whose sheaves are not there, as yet
	Forgotten uint64 `json:"forgotten,omitempty"`  // whose sheaves are deleted, as the log says
	Lots      uint64 `json:"lots_drawn,omitempty"` // again
	Waiting   uint64 `json:"lots_waiting,omitempty"`
	Checked   uint64 `json:"checked,omitempty"` // results of jobs with a bound that others confirmed
}

// faultLottery: a result that was drawn for a check was not checked.
const faultLottery = "unfair lottery"

// hold gets the sheaf of each chunk of which the log speaks, and holds it against the log.
func (c *logVerifyCommand) hold(a *app, v *logVerified, l *logged) error {
	s, err := c.reader(a)
	if err != nil {
		return fmt.Errorf("--sheaves needs a coordinator: %w", err)
	}
	var lots publisher.Lots
	for epoch, key := range l.keys {
		if epoch <= math.MaxUint32 {
			lots.Add(uint32(epoch), key)
		}
	}
	v.Evidence = &logEvidence{}
	err = l.said.Chunks(func(job task.JobID, level uint8, first uint64) error {
		if l.said.Forgotten(job) {
			v.Evidence.Forgotten++
			return nil
		}
		sheaf, err := wholeSheaf(a, source{s}, job, level, first)
		if err != nil {
			return fmt.Errorf("the evidence for the tasks of level %d of job %s from %d on: %w", level, job, first, err)
		}
		if sheaf == nil {
			v.Evidence.Missing++
			return nil
		}
		v.Evidence.Chunks++
		entry := l.said.Hold(sheaf)
		for i := range sheaf.Tasks {
			if sheaf.Bound == 0 {
				break
			}
			if err := lots.Check(sheaf, first+uint64(i)); err != nil {
				v.add(audit.Contradiction{Entry: entry, Fault: faultLottery, Text: fmt.Sprintf("task %d of level %d of job %s: %v", first+uint64(i), level, job, err)})
			}
		}
		return nil
	})
	v.Evidence.Lots, v.Evidence.Waiting, v.Evidence.Checked = lots.Drawn, lots.Waiting, lots.Checked
	return err
}

// wholeSheaf brings the sheaf of a chunk, or nil if not all of it is there. Late tasks have one of their own.
func wholeSheaf(a *app, from source, job task.JobID, level uint8, first uint64) (*sheaves.Sheaf, error) {
	page, err := from.Sheaves(a.Context, job, level, first, 1)
	if protocol.HasCode(err, protocol.CodeNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var whole *sheaves.Sheaf
	for _, view := range page.Sheaves {
		if view.First != first {
			continue
		}
		b, err := from.Blob(a.Context, view.Sheaf, sheaves.MaxBytes)
		if err != nil {
			return nil, err
		}
		part, err := sheaves.Decode(b)
		if err == nil && (task.Sum(b) != view.Sheaf || part.Job != job || part.Level != level || part.First != first) {
			err = fmt.Errorf("%s is another sheaf", view.Sheaf)
		}
		if err == nil && whole != nil {
			part, err = sheaves.Merge(whole, part)
		}
		if err != nil {
			return nil, err
		}
		whole = part
	}
	for i := 0; whole != nil && i < len(whole.Tasks); i++ {
		if whole.Tasks[i].Missing {
			return nil, nil
		}
	}
	return whole, nil
}

func (e *logEvidence) show(a *app) {
	a.Say("Compared the log with the evidence for %s of tasks.", terminal.Plural(e.Chunks, "group"))
	if e.Missing > 0 {
		a.Say("The evidence for %d more is not there yet. It follows soon after the release.", e.Missing)
	}
	if e.Forgotten > 0 {
		a.Say("Not checked: the evidence for %s of tasks is deleted, since the log says that their jobs are forgotten.", terminal.Plural(e.Forgotten, "group"))
	}
	if e.Lots+e.Waiting > 0 {
		a.Say("Repeated the lottery for %s; others confirmed %d of them. %d more can be checked when their keys are published.", terminal.Plural(e.Lots, "result"), e.Checked, e.Waiting)
	}
}
