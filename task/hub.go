package task

import (
	"slices"
	"strings"
)

// HubFile says where the Hugging Face Hub has one of a job's inputs. It has no effect on tasks or their results.
type HubFile struct {
	Blob       Digest `msgpack:"b"`
	Repository string `msgpack:"r"` // OWNER/NAME
	Commit     string `msgpack:"c"`
	File       string `msgpack:"f"`
}

// MaxHubFile bounds the bytes of an encoded HubFile.
const MaxHubFile = 512

// Valid reports whether the names are safe in the path of a URL.
func (f HubFile) Valid() bool {
	isCommit := len(f.Commit) == 40 && strings.Trim(f.Commit, "0123456789abcdef") == ""
	return isCommit && strings.Count(f.Repository, "/") == 1 && isPlainPath(f.Repository) && isPlainPath(f.File)
}

func isPlainPath(path string) bool {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	for name := range strings.SplitSeq(path, "/") {
		if name == "" || name[0] == '.' || strings.Trim(name, plain) != "" {
			return false
		}
	}
	return len(path) <= 200
}

// AddHubFile lists a valid name of one of the job's inputs, and ignores any other.
func (s *JobSpec) AddHubFile(f HubFile) {
	isInput := slices.ContainsFunc(s.Inputs, func(in Input) bool { return in.Blob == f.Blob })
	if isInput && f.Valid() && !slices.Contains(s.HubFiles, f) {
		s.HubFiles = append(slices.Clip(s.HubFiles), f)
	}
}

func (s *JobSpec) validateHubFiles() error {
	if len(s.HubFiles) > MaxInputs || slices.ContainsFunc(s.HubFiles, func(f HubFile) bool { return !f.Valid() }) {
		return refuse("models: expected at most %d files on the hub, each with OWNER/NAME, a commit and a plain path", MaxInputs)
	}
	return nil
}
