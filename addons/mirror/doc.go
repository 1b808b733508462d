// Package mirror caches a cluster's public blobs near the volunteers who read them. Any institution can run a mirror,
// because nobody has to trust it: readers check digests, and so does the mirror before it keeps a blob. The command
// sheaf mirror runs one, and sheaf operator mirror announces it.
//
// A Mirror fetches each requested blob once, serves its parts as they arrive, and resumes interrupted fetches. It stays
// within its disk limit by evicting the least recently read blobs, and Run removes those that the cluster has deleted.
// Each fetch starts a few goroutines, which end with Close.
//
// # What it needs from the core
//
// A mirror reads the cluster's public routes through internal/remote, without a key, and keeps blobs with the storage
// packages. The list of mirrors is replicated state, which coordinators pass on to clients.
//
// # How it is tested
//
// Unit tests use a source that stalls, fails or sends wrong bytes. The script mirror in cmd/sheaf runs a mirror beside a
// real coordinator.
package mirror
