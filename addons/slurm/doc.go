// Package slurm turns a Slurm array script into a job that runs the script itself, for sheaf import slurm.
//
// The importer reads the #SBATCH lines, lists the project's files, and proposes an environment. It never runs the script,
// reads the user's variables or replaces a file. In a task, task.sh sets Slurm's variables and starts the script under
// Bash, and guard.sh stands in for the cluster's commands and makes sure that no failure goes unnoticed.
//
// # What it needs from the core
//
// It needs the limits in package task, and package publisher to check the job file that it has written. It never talks
// to a cluster.
//
// # How it is tested
//
// The tests import sample projects, and run guard.sh in this machine's Bash. The importer is also fuzzed. In cmd/sheaf,
// the script slurm_import covers the command, and environment_slurm runs imported jobs.
package slurm
