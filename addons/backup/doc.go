// Package backup copies a running cluster into one file, and starts a new cluster from such a file or from the
// directory of a surviving node. This package holds the commands and the operator's client. Package backupfile writes
// and checks the file, backupapi serves its contents from a node, and restore turns it into a data directory. Package
// fsck checks such a directory, and repair puts lost blobs back into a running cluster.
//
// # What it needs from the core
//
// Through addon.Core, the routes freeze the state, read blobs, check the operator's role and record the time of the
// last backup. Package coordinator/inventory lists the blobs that a state needs. A restore uses State.Renew and
// consensus.WriteRestored, and leaves coordinator.RestoreMarker in the directory until it has finished. A check uses
// consensus.Inspect, and a repair computes results again with publisher/referee.
//
// # How it is tested
//
// Package backupfile has unit tests and a fuzz test. Tests in lab/coordinatortest interrupt, resume and damage backups.
// In cmd/sheaf, the scripts backup.txt, repair.txt, rescue.txt and restore_identity.txt run the commands, and
// operate_test.go backs up a cluster under load.
package backup
