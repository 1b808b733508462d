// Package trials has the commands of sheaf-lab bench, which measure Sheaf on this machine and break its clusters. They
// include the few benchmarks of package bench, which are also part of sheaf.
package trials

import (
	"github.com/sheafgrid/sheaf/lab/bench"
)

// Command is sheaf-lab bench.
type Command struct {
	bench.Command `embed:""`

	Kill     benchKillCommand     `cmd:"" help:"Kill random processes of a cluster, and count what is lost."`
	Soak     benchSoakCommand     `cmd:"" help:"Run every kind of load together while coordinators fail, and check that nothing is lost or leaks."`
	State    benchStateCommand    `cmd:"" help:"Measure a coordinator's resource use with millions of tasks."`
	Failover benchFailoverCommand `cmd:"" help:"Measure how long a cluster has no leader after its leader was killed."`
	Abuse    benchAbuseCommand    `cmd:"" help:"Attack a cluster on this machine with 10,000 connections and bad requests, and measure the effect on honest users."`
	Client   benchClientCommand   `cmd:"" help:"Measure how fast the client yields to the machine's owner, and its own resource use."`
	Python   benchPythonCommand   `cmd:"" help:"Measure how fast Python starts in the sandbox, and compare it with native Python."`
	Image    benchImageCommand    `cmd:"" help:"Measure how fast a task starts in a container image, and how much CPU time the container adds."`
	Hosts    benchHostsCommand    `cmd:"" help:"Measure how much dead hosts slow down a small job and the web pages."`
	Partners benchPartnersCommand `cmd:"" help:"Compare borrowed volunteers with a cluster's own."`
	Short    benchShortCommand    `cmd:"" help:"Measure how many short tasks one volunteer finishes per second."`
	Chain    benchChainCommand    `cmd:"" help:"Measure how long a cluster pauses between rounds, and between the jobs of a chain."`
	Stream   benchStreamCommand   `cmd:"" help:"Compare the time of trajectories as a stream and in rounds, on simulated hosts."`
	Trust    benchTrustCommand    `cmd:"" help:"Run a job with twelve volunteers, of whom five return wrong results, and count what gets through."`
	Attack   benchAttackCommand   `cmd:"" hidden:""`
	Replace  benchReplaceCommand  `cmd:"" help:"Replace all coordinators of a cluster, one after the other, and count what is lost."`

	BOINC       benchBOINCCommand       `cmd:"" name:"boinc" help:"Measure how many BOINC client requests a cluster answers per second."`
	BOINCClient benchBOINCClientCommand `cmd:"" name:"boinc-client" help:"Attach BOINC's own client to a cluster, interrupt both, and count what is lost."`
	BOINCCPU    benchBOINCCPUCommand    `cmd:"" name:"boinc-cpu" help:"Compare a task's CPU time under BOINC and under Sheaf."`
	BOINCLoad   benchBOINCLoadCommand   `cmd:"" name:"boinc-load" help:"Put the load of simulated BOINC clients on any BOINC scheduler."`
}
