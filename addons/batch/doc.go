// Package batch runs a client for the length of one allocation of a batch system, such as a Slurm job or a Kubernetes
// pod. Each run is a new host with a temporary data directory. It uses the resources that it was given, and signs off
// from its clusters when its time is up, when it has been idle for too long, or when its context ends. [Command] adds
// this mode to the desktop add-on's "sheaf client run", and package sharedcache lets a site's nodes share downloads.
//
// # What it needs from the core
//
// It needs the agent and the sandbox. client.Config.Batch gives the agent its deadline and reports the outcome, and
// client.Config.Shared connects the agent to the shared cache.
//
// # How it is tested
//
// Unit and fuzz tests cover Slurm's variables and output, the memory budget, and the reasons for ending a run. The
// script batch.txt in cmd/sheaf runs the command, and lab/coordinatortest runs batch hosts against a cluster.
package batch
