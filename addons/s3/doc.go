// Package s3 keeps blobs in a bucket of any server that speaks the S3 protocol.
//
// A blob is an object with its plain bytes, so that clients can read it from the server themselves, by URLs that Direct
// signs. Its bytes are verified before the object is there: the last of them are held back until the digest of all is
// known to be right. A blob of more than 1 MiB has a second object with the digests of its chunks, so that any range
// can be checked when it is read. The package trusts the server to keep what it has acknowledged, and nothing else.
//
//	<prefix>/blob/<digest>       the bytes
//	<prefix>/list/<digest>       of more than 1 MiB: the chunks' digests, one after the other, and the digest of those
//	<prefix>/incoming/<random>   what a client is sending, not verified yet
//	<prefix>/aside/<digest>/<n>  the bytes of a blob that was put aside, with its stamp
//
// A server that does not answer, or refuses, is storage.ErrUnavailable; a full one storage.ErrNoSpace. Each call tries
// a few times, for seconds, and then says so: what to do about it is the caller's to decide. The package starts no
// goroutine but those that PutBatch waits for, logs nothing, and lets no key into an error.
//
// # What it needs from the core
//
// Config implements storage.Bucket, which a node takes in coordinator.Config. Sheaf coordinator builds it from Flags.
// The coordinator decides which blobs go into the bucket, and when unused ones are deleted.
//
// # How it is tested
//
// The tests here run against lab/s3test, which imitates an S3 server, or starts a real one if $SHEAF_S3_SERVER names
// it. The tests in cmd/sheaf/bucket_test.go run a coordinator on such a bucket.
package s3
