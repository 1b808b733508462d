package layers

import "testing"

func TestOnlyLayersOfPublicArchivesArePublic(t *testing.T) {
	f := newFixture(t)
	f.wheel("a", tree{"a.py": "1"})
	wheel := &f.lock.Wheels[0]
	expect := func(what string, want bool) {
		t.Helper()
		layers := f.build().Contents
		if layers[0].Public != want || layers[len(layers)-1].Public {
			t.Errorf("%s: got %+v", what, layers)
		}
	}
	wheel.URL = "https://files.pythonhosted.org/a.whl"
	expect("a wheel from PyPI", true)
	wheel.Source.File = "a.tar.gz"
	expect("a wheel that was built here", false)
	wheel.URL, wheel.Source.File, wheel.Private = "", "", "https://index.example"
	expect("a private wheel", false)
}
