// Package slurm turns a Slurm array script that runs one Python program into a job file, for sheaf import slurm.
//
// It works out the program's command line for every task ID, using a strict subset of Bash. Anything outside that subset
// is reported with its line number. The package never starts a process, reads the environment or replaces a file, and
// has no goroutines.
//
// # What it needs from the core
//
// It needs the limits in package task, and package publisher to check the job file that it has written. It never talks
// to a cluster.
//
// # How it is tested
//
// A test runs sample scripts in real Bash, and checks that each imported task gets the same arguments. The translator is
// also fuzzed, and the script slurm_import in cmd/sheaf covers the command.
package slurm
