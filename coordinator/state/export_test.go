package state

import "github.com/sheafgrid/sheaf/task"

// Stages returns the number of the last stage.
func (s *State) Stages() task.StageID { return s.Work.stages.Len() - 1 }

// Outdated reports whether the old rules owe a stage another search for errata.
func (s *State) Outdated(stage task.StageID) bool { return s.Trust.outdated(stage) }
