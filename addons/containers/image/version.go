package image

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Under returns a copy of the image for a new job, with the given version, or the newest if that is 0.
func (s *Saved) Under(version int) (*Saved, error) {
	if version != 1 {
		chosen := s.version2()
		chosen.Version = cmp.Or(version, task.NewestImage)
		return chosen, nil
	}
	if s.IsVersion2() {
		return nil, refuse("has the link %.80q, which image version 1 does not support; use the default version, or replace the link with a file", s.tree.NewLink)
	}
	chosen := *s
	chosen.Strict = true
	return &chosen, nil
}

// version2 returns a copy of the image under version 2.
func (s *Saved) version2() *Saved {
	next := *s
	next.Version, next.Folder, next.Home = 2, s.filledDir(s.Folder), s.home()
	return &next
}

// filledDir resolves the links in the path of a directory. It returns "" for the root, or if the directory is empty.
func (s *Saved) filledDir(dir string) string {
	at, n, _ := s.tree.walk(dir, false)
	if n == nil || len(n.Children) == 0 || at == "." {
		return ""
	}
	return "/" + at
}

// home returns the directory that Docker would use as $HOME, or "" if it has no files.
func (s *Saved) home() string {
	for _, v := range slices.Backward(s.Environment) {
		if dir, ok := strings.CutPrefix(v, "HOME="); ok && dir != "" {
			return s.filledDir(dir)
		}
	}
	user, _, _ := strings.Cut(s.config.Config.User, ":")
	user = cmp.Or(user, "0")
	for line := range strings.Lines(s.tree.Passwd) {
		const name, id, dir = 0, 2, 5
		if fields := strings.Split(line, ":"); len(fields) > dir && (fields[name] == user || fields[id] == user) {
			return s.filledDir(fields[dir])
		}
	}
	if user == "0" || user == "root" {
		return s.filledDir("/root")
	}
	return ""
}
