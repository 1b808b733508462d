package task

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Bounds of a chain.
const (
	MaxSteps         = 2048   // of a chain
	MaxRounds        = 10_000 // of all its steps together; a step without rounds counts as one
	MaxStepNameBytes = 64
	MaxResultFiles   = 2048           // of earlier jobs, that one job reads
	MaxResultTasks   = 16_384         // of a job whose results are read without a reduction
	MaxResultBytes   = int64(1) << 30 // of those files together
)

// Where a program finds earlier results, and how it ends rounds.
const (
	ResultsDir    = "results"  // under /in; it has a folder for each Link
	PreviousRound = "previous" // the folder there with the result of the round before
	EnoughFile    = "enough"   // under /out: the round whose result has this file is the last
)

// Chain is jobs that go on from each other's results. The cluster begins each as an ordinary job when what it reads is
// final. A single job with rounds is a chain of one step.
type Chain struct {
	Name  string `msgpack:"n"`
	Steps []Step `msgpack:"s"` // each behind those that it comes after, so no chain closes on itself
}

// Step is a job that waits for others, or is repeated in rounds.
type Step struct {
	Name  string  `msgpack:"n"` // one part of a path
	Job   JobSpec `msgpack:"j"` // without Results; with rounds, its arguments and the reduction's may have {round}
	After []Link  `msgpack:"a,omitempty"`

	// Rounds is how many there are unless one says enough; 0: it is one plain job. With UntilEnough, to reach that number
	// is a failure.
	Rounds      uint32 `msgpack:"r,omitempty"`
	UntilEnough bool   `msgpack:"u,omitempty"`

	// Partial lets it begin although tasks of the jobs that it comes after failed. It finds the others' results.
	Partial bool `msgpack:"p,omitempty"`
}

// Link names a result that a step reads, and finds under ResultsDir/Name. It is that of the earlier step with this name,
// or else of Job.
type Link struct {
	Name string `msgpack:"n"`
	Job  JobID  `msgpack:"j,omitempty"` // a job outside of the chain, or another chain, which stands for its last step
}

// Validate reports the first thing wrong with a chain. Its errors wrap ErrBadJob.
func (c *Chain) Validate() error {
	if len(c.Name) > MaxNameBytes || !printable(c.Name) {
		return refuse("name: got %d bytes; expected at most %d bytes of printable text", len(c.Name), MaxNameBytes)
	}
	if len(c.Steps) == 0 || len(c.Steps) > MaxSteps {
		return refuse("the chain has %d steps; expected 1 to %d", len(c.Steps), MaxSteps)
	}
	earlier, rounds := map[string]string{}, uint64(0) // by their names in lower case, as some file systems see them
	for i := range c.Steps {
		s := &c.Steps[i]
		err := s.Validate()
		if _, twice := earlier[strings.ToLower(s.Name)]; twice {
			err = refuse("two steps have this name")
		}
		if !sameAudience(s.Job.Private, c.Privacy()) {
			err = refuse("a chain is published as a whole, so all its steps need the same settings for public and public_after")
		}
		for _, l := range s.After {
			if err == nil && l.Job.IsZero() && earlier[strings.ToLower(l.Name)] != l.Name {
				err = refuse("after: no earlier step is called %q", l.Name)
			}
		}
		if err != nil {
			return fmt.Errorf("step %q: %w", clip(s.Name), err)
		}
		earlier[strings.ToLower(s.Name)], rounds = s.Name, rounds+uint64(max(s.Rounds, 1))
	}
	if rounds > MaxRounds {
		return refuse("the steps have %d rounds in total, but the limit is %d", rounds, MaxRounds)
	}
	return nil
}

// Validate reports the first thing wrong with a step by itself.
func (s *Step) Validate() error {
	if err := CheckStepName(s.Name); err != nil {
		return refuse("%v", err)
	}
	switch {
	case s.Rounds > MaxRounds || s.UntilEnough && s.Rounds == 0:
		return refuse("rounds: got %d; expected 1 to %d", s.Rounds, MaxRounds)
	case len(s.After) > MaxInputs:
		return refuse("after: got %d jobs, but the limit is %d", len(s.After), MaxInputs)
	case len(s.Job.Results) > 0 || !s.Job.Continues.IsZero() || s.Job.Split.Kind == SplitExams:
		return refuse("a step cannot list its own results, continue a sweep, or be a verification job")
	}
	for i, l := range s.After {
		if err := CheckStepName(l.Name); err != nil {
			return refuse("after: %v", err)
		}
		if slices.ContainsFunc(s.After[:i], func(k Link) bool { return strings.EqualFold(k.Name, l.Name) }) {
			return refuse("after: %q is named twice", l.Name)
		}
	}
	if err := s.Round(max(s.Rounds, 1), nil).Validate(); err != nil {
		return err
	}
	if s.Rounds > 0 && slices.ContainsFunc(s.Job.Split.placeholders(), func(p placeholder) bool { return p.name == "round" }) {
		return refuse("split: in a job with rounds, {round} is the round's number; give the parameter another name")
	}
	paths := s.Job.Split.paths()
	for _, in := range s.Job.AllInputs() {
		paths = append(paths, in.Path)
	}
	for _, path := range paths {
		if top, _, _ := strings.Cut(path, "/"); strings.EqualFold(top, ResultsDir) && (s.Rounds > 0 || len(s.After) > 0) {
			return refuse("inputs: /in/%s is reserved for the results of earlier jobs; give %q another path", ResultsDir, path)
		}
	}
	return nil
}

// CheckStepName refuses what cannot name the folder of a step or a link.
func CheckStepName(name string) error {
	if CheckPath(name) != nil || len(name) > MaxStepNameBytes || strings.Contains(name, "/") || strings.EqualFold(name, PreviousRound) {
		return fmt.Errorf("%q is not a valid step name; use a directory name of at most %d bytes, other than %q", clip(name), MaxStepNameBytes, PreviousRound)
	}
	return nil
}

// Round is the job of a round, counted from 1, that reads some results: those of After in their order, then that of the
// round before (ResultFiles). It does not depend on how many rounds follow, so more can be added later.
func (s *Step) Round(round uint32, results []Input) *JobSpec {
	job := s.Job
	job.Results = results
	if s.Rounds == 0 {
		return &job
	}
	seed := Sum(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte("sheaf round 1\n"), job.Seed), round))
	job.Seed, job.Args = binary.BigEndian.Uint64(seed[:]), withRound(job.Args, round)
	job.Setup = job.Setup.withEnv(withRound(job.Setup.OrZero().Env, round))
	if job.Reduce != nil {
		reduce := *job.Reduce
		reduce.Args, job.Reduce = withRound(reduce.Args, round), &reduce
	}
	return &job
}

// withRound fills in {round}, and leaves other placeholders as they are.
func withRound(args []string, round uint32) (filled []string) {
	for _, rest := range args {
		var b strings.Builder
		for rest != "" {
			part, behind := nextPart(rest)
			if part.placeholder && part.closed && part.text == "round" {
				b.WriteString(strconv.FormatUint(uint64(round), 10))
			} else {
				b.WriteString(rest[:len(rest)-len(behind)])
			}
			rest = behind
		}
		filled = append(filled, b.String())
	}
	return filled
}

// JobResult is what a job gives to those that go on from it: the outputs of those tasks of its last level that ended
// with exit 0, in their order.
type JobResult struct {
	Tasks   uint64 // of the last level, failed ones too
	Outputs []ReduceInput
}

// ErrResultTooLarge is wrapped where results are more than a job may read.
var ErrResultTooLarge = errors.New("too much for one job to read")

// ResultFiles lays a result out under ResultsDir/name. That of one task, such as a reduction's, lies there directly;
// several have a folder each, as a reduction finds them.
func (r *JobResult) ResultFiles(name string) (files []Input) {
	for _, t := range r.Outputs {
		dir := ResultsDir + "/" + name + "/"
		if r.Tasks > 1 {
			dir += ReduceInputDir(t.Index) + "/"
		}
		for _, f := range t.Outputs {
			if f.Name != OutputStderr { // remarks for people must not make later steps run again
				files = append(files, Input{Path: dir + f.Name, Blob: f.Digest, Size: f.Size})
			}
		}
	}
	return files
}

// Check refuses, by its number of tasks alone, a result that is too long to be read. The error wraps ErrResultTooLarge.
func (r *JobResult) Check() error {
	if r.Tasks > MaxResultTasks {
		return fmt.Errorf("%w: the results of %d tasks, but the limit is %d", ErrResultTooLarge, r.Tasks, MaxResultTasks)
	}
	return nil
}

// Empty reports whether a result has nothing to go on from.
func (r *JobResult) Empty() bool { return len(r.ResultFiles("")) == 0 }

// Enough reports whether a result ends the rounds.
func (r *JobResult) Enough() bool {
	return slices.ContainsFunc(r.Outputs, func(t ReduceInput) bool {
		return slices.ContainsFunc(t.Outputs, func(f OutputFile) bool { return f.Name == OutputDir+EnoughFile })
	})
}

// CheckResults refuses more than a job may read. The error wraps ErrResultTooLarge.
func CheckResults(files []Input) error {
	if len(files) > MaxResultFiles {
		return fmt.Errorf("%w: %d files, but the limit is %d", ErrResultTooLarge, len(files), MaxResultFiles)
	}
	left := MaxResultBytes
	for _, f := range files {
		if left -= f.Size; f.Size < 0 || left < 0 {
			return fmt.Errorf("%w: at least %s", ErrResultTooLarge, quantity.Excess(uint64(MaxResultBytes-left), uint64(MaxResultBytes)))
		}
		if err := CheckPath(f.Path); err != nil {
			return fmt.Errorf("%w: %w", ErrResultTooLarge, err)
		}
	}
	return nil
}

func (s *JobSpec) validateResults() error {
	if err := CheckResults(s.Results); err != nil {
		return refuse("results: %v", err)
	}
	return nil
}

// RoundID names the job of a round of a chain's step; steps count from 0.
func RoundID(chain JobID, step int, round uint32) JobID {
	b := append([]byte("sheaf round job 1\n"), chain[:]...)
	sum := Sum(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(step)), round))
	return JobID(sum[:len(chain)])
}

// RoundRoots are the roots of a round's job: of level 0, and of its last level, which may be the same.
type RoundRoots struct{ First, Last Digest }

// ChainRoot is one digest over all results of a chain, given by step and round. Like a job's root, it does not depend
// on ids, nor on who computed.
func ChainRoot(steps [][]RoundRoots) Digest {
	b := binary.AppendUvarint([]byte("sheaf chain 1\n"), uint64(len(steps)))
	for _, rounds := range steps {
		b = binary.AppendUvarint(b, uint64(len(rounds)))
		for _, r := range rounds {
			b = append(append(b, r.First[:]...), r.Last[:]...)
		}
	}
	return Sum(b)
}

// StopCause is why a chain cannot go on. The numbers stand in the log.
type StopCause uint8

// The causes.
const (
	StopCancelled    StopCause = 1 // a job of it, or one that it comes after, was cancelled or has stopped
	StopRoundFailed  StopCause = 2 // a task of a round, or its reduction, did not end with 0
	StopSourceFailed StopCause = 3 // the same in a job that a step comes after
	StopNothing      StopCause = 4 // a result that is to be read is empty
	StopNeverEnough  StopCause = 5
	StopTooLarge     StopCause = 6
	StopCorrected    StopCause = 7 // a result that it went on from turned out to be wrong
	StopNotAllowed   StopCause = 8 // its next job would not be accepted any more
)

// Stop says where a chain has stopped.
type Stop struct {
	Cause  StopCause `msgpack:"c"`
	Step   string    `msgpack:"s"`
	Round  uint32    `msgpack:"r,omitempty"` // 0: the step has no rounds
	Source string    `msgpack:"l,omitempty"` // the link that is the cause; "": the step's own job is
	Job    JobID     `msgpack:"j,omitempty"` // that is the cause
	Detail string    `msgpack:"d,omitempty"` // with StopTooLarge
}

// Explain says what happened, and what to do.
func (s *Stop) Explain() (why, helps string) {
	const again = "submit it again; finished, unchanged work is not recomputed."
	subject := s.Step
	if s.Round > 0 {
		subject = fmt.Sprintf("Round %d of %s", s.Round, s.Step)
	}
	if s.Source != "" {
		subject = fmt.Sprintf("%s depends on %s, which", s.Step, s.Source)
	}
	look := "Check the output of its tasks"
	if !s.Job.IsZero() {
		look += " with sheaf job show " + s.Job.String()
	}
	switch s.Cause {
	case StopCancelled:
		return subject + " was cancelled or has stopped.", "To continue, " + again
	case StopRoundFailed:
		return subject + " has tasks that failed, and every task in a round must succeed.", look + ". Fix the cause, and " + again
	case StopSourceFailed:
		return subject + " has tasks that failed.", look + ". Fix the cause, or write partial: yes in " + s.Step + " to continue without them, and " + again
	case StopNothing:
		return subject + " printed nothing and wrote no files, so there is no result to continue from.", "Make its last program print a result or write a file under /out, and " + again
	case StopNeverEnough:
		return subject + " was the last round allowed, but no round signalled that the work is done.",
			"Have the program create /out/" + EnoughFile + " when it is done, or allow more rounds, and " + again
	case StopTooLarge:
		return subject + " produced results that are " + s.Detail + ".", "Give that job a reduction that combines its results, and " + again
	case StopCorrected:
		return subject + " had a wrong result, which was corrected after later jobs had read it.", "To continue from the corrected result, " + again
	case StopNotAllowed:
		return subject + " was rejected by the cluster.", "Check that your account may still submit jobs, and read those that this step depends on. Then " + again
	}
	return subject + " has stopped for a reason that this version does not recognize.", "Update sheaf."
}
