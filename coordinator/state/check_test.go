package state

import "testing"

// Whatever is not found where it is looked for, Check says so.
func TestCheckFindsAWrongIndex(t *testing.T) {
	for name, spoil := range map[string]func(*State){
		"a stage to be judged": func(s *State) { s.Work.ripe.Put(1, true) },
		"a free slot":          func(s *State) { s.Work.attempts.free.Put(7, false) },
		"a member":             func(s *State) { s.Members.byNode["n1"] = 1 },
	} {
		s := New()
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
		if spoil(s); s.Check() == nil {
			t.Errorf("%s is indexed and is not there, and nobody notices", name)
		}
	}
}
