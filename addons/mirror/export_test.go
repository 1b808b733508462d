package mirror

import "os"

// BeforeDeleting makes the mirror call f before it deletes what an interrupted fetch left.
func (m *Mirror) BeforeDeleting(f func()) {
	m.removeAll = func(path string) error {
		f()
		return os.RemoveAll(path)
	}
}
