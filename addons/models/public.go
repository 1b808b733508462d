package models

// publicDigests returns the digests of the files that anyone can download from the hub. It lists them only for large files.
func (r *revision) publicDigests() (digests []string) {
	for _, f := range r.Files {
		if r.Private == "" && f.LFS.SHA256 != "" {
			digests = append(digests, f.LFS.SHA256)
		}
	}
	return digests
}
