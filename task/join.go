package task

import "slices"

// MaxJoins bounds JobSpec.Joins.
const MaxJoins = 64

// Join records what a test on a sample has shown about an output that several tasks write, each from its part of the input.
type Join struct {
	Name   string `msgpack:"n" since:"5"`           // as in OutputFile
	Header uint8  `msgpack:"h,omitempty" since:"5"` // the lines at the top of each part, which the whole has once
	Sparse bool   `msgpack:"s,omitempty" since:"5"` // it does not have a line for each item, so a blank part has no rows
}

func (s *JobSpec) validateJoins() error {
	if len(s.Joins) > MaxJoins || slices.ContainsFunc(s.Joins, func(j Join) bool { return CheckPath(j.Name) != nil }) {
		return refuse("split: expected rules for joining at most %d outputs, each with a valid path", MaxJoins)
	}
	return nil
}
