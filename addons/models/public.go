package models

import "github.com/sheafgrid/sheaf/task"

// publicDigests returns the digests of the files that anyone can download from the hub. It lists them only for large files.
func (r *revision) publicDigests() (digests []string) {
	for _, f := range r.Files {
		if r.Private == "" && f.LFS.SHA256 != "" {
			digests = append(digests, f.LFS.SHA256)
		}
	}
	return digests
}

// hubFiles returns the names of the same files.
func (r *revision) hubFiles(ref Ref) map[task.Digest]task.HubFile {
	files := map[task.Digest]task.HubFile{}
	for _, f := range r.Files {
		blob, err := task.ParseDigest(f.LFS.SHA256)
		if r.Private == "" && err == nil {
			files[blob] = task.HubFile{Blob: blob, Repository: ref.Name, Commit: r.Commit, File: f.Name}
		}
	}
	return files
}
