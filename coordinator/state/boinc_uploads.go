package state

import (
	"encoding/binary"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// A BOINC client uploads the files of a task.BOINCApp one by one, deletes them, and only then reports how the task ended.
// So the state has to remember them until the report.

// upload is what an attempt has uploaded. If a program compares the job's results, and these files are the attempt's
// result, it stays for as long as the attempt.
type upload struct {
	List    string `msgpack:"l" since:"4"` // an encoded task.OutputList
	Version uint32 `msgpack:"v" since:"4"` // see AddOutput
}

func (u upload) files() task.OutputList {
	list, _ := task.DecodeOutputList([]byte(u.List)) // only valid lists are stored, and the zero value has no files
	return list
}

// AddOutput records a file of an attempt. The file is on a majority of nodes.
type AddOutput struct {
	Attempt task.AttemptID  `msgpack:"a"`
	File    task.OutputFile `msgpack:"f"`
	// Version identifies the program that wrote it, or is 0 if that program's results may vary.
	Version uint32 `msgpack:"v,omitempty"`
}

// apply ignores a file that nobody waits for, and replaces one that was uploaded before.
func (c *AddOutput) apply(s *State) Answer { return s.Work.addOutput(c) }

func (s *Work) addOutput(c *AddOutput) Answer {
	slot, a := s.attempts.find(c.Attempt)
	if a == nil || a.State != AttemptOpen && a.State != AttemptExpired || s.boincApp(a.Stage) == nil {
		return Answer{}
	}
	list := slices.DeleteFunc(s.uploads.Of(slot).files(), func(f task.OutputFile) bool { return f.Name == c.File.Name })
	list = append(list, c.File)
	list.Sort()
	if most := s.limitsOf(a.Stage).Output; list.Check() != nil || uint64(list.Size()) > most {
		return refuse(outputsTooLarge, most)
	}
	s.uploads.Set(slot, upload{string(list.Encode()), c.Version})
	return Answer{}
}

// Uploaded returns the files that an attempt has uploaded, until it is reported.
func (s *taskTable) Uploaded(id task.AttemptID) task.OutputList {
	return s.uploads.Of(uint32(id)).files()
}

// UploadedFiles calls fn with each such file of the attempts in the slots from ≤ slot < to.
func (s *taskTable) UploadedFiles(from, to uint64, fn func(task.Digest)) {
	for slot, u := range s.uploads.From(uint32(from)) {
		if uint64(slot) >= to {
			return
		}
		for _, f := range u.files() {
			fn(f.Digest)
		}
	}
}

// boincApp returns the application with which BOINC clients compute a stage, or nil.
func (s *jobTable) boincApp(stage task.StageID) *task.BOINCApp {
	st := s.stages.At(stage)
	return s.specs[st.Job].BOINCOf(st.Level)
}

// sameFiles reports whether two attempts at a compared task have uploaded identical files, apart from ignored ones.
func (s *taskTable) sameFiles(slot, other uint32) bool {
	a, b := s.uploads.Of(slot), s.uploads.Of(other)
	compare := s.specs[s.stages.At(s.attempts.At(slot).Stage).Job].Compare
	return a.List != "" && b.List != "" && slices.Equal(compare.Compared(a.files()), compare.Compared(b.files()))
}

// conflicts reports whether a kind of result has a member from the same version as an attempt, but with other files. No
// tolerance applies between those two.
func (s *ballots) conflicts(slot, kind uint32) bool {
	version := s.work.uploads.Of(slot).Version
	for other := range s.work.attemptsAt(s.work.attempts.At(slot).task()) {
		if version != 0 && s.kinds.Of(other) == kind && s.work.uploads.Of(other).Version == version && !s.work.sameFiles(slot, other) {
			return true
		}
	}
	return false
}

func (s *taskTable) uploadsFit() error {
	return pages.SparseFits(&s.uploads, &s.attempts.Table, func(a *Attempt) bool { return a.State != AttemptNone })
}

func packUpload(b []byte, u *upload) []byte {
	return append(binary.AppendUvarint(appendNumbers(b, u.Version), uint64(len(u.List))), u.List...)
}

func unpackUpload(in *unpacker, u *upload) {
	u.Version = in.uint32()
	u.List = string(in.take(int(in.number(uint64(len(in.rest))))))
	if *u != (upload{}) && len(u.files()) == 0 {
		in.fail("invalid list of uploaded files")
	}
}
