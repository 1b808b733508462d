// Package serve is sheaf serve, which offers OpenAI's API on the publisher's machine. Each batch becomes a job, and so
// does each group of concurrent calls. Nothing is acknowledged before it is on the disk, and no answer is handed on
// before its job has been checked. One goroutine starts the batches, and one for each model gathers calls.
//
// # What it needs from the core
//
// publisher/cluster or publisher/local runs the jobs, and a referee.Stream checks the calls.
//
// # How it is tested
//
// The script serve in cmd/sheaf uses a tiny model, and deploy/llama/testdata/test_liar.py a cluster with a liar.
package serve
