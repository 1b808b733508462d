package exporter

import (
	"context"
	"math"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/metrics"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
)

// writeMetrics writes all metrics. Names never change, and no label has a value that a stranger chooses.
func (e *Exporter) writeMetrics(ctx context.Context, m *metrics.Writer) {
	e.writeNode(m)
	e.writeLog(m)
	e.writeRequests(m)
	if e.probes.Link != nil {
		e.probes.Link.WriteMetrics(m)
	}
	e.probes.Node.View(func(s *state.State) { writeState(m, s) })
	e.writeStorage(ctx, m)
	backlog := 0.0
	for _, blobs := range e.probes.Backlog() {
		backlog += float64(blobs)
	}
	m.Gauge("sheaf_blob_backlog", "Copies of blobs that this node still has to send to other coordinators.", backlog)
	writeProcess(m)
	m.Gauge("process_start_time_seconds", "When this node started, in Unix time.", float64(e.started.Unix()))
}

// writeNode writes how this node stands in its cluster.
func (e *Exporter) writeNode(m *metrics.Writer) {
	s := e.probes.Node.Status()
	own, _ := protocol.ParseAddress(e.probes.Identity.URL) // it was checked at the start
	m.Gauge("sheaf_info", "Always 1, labelled with the node's name, cluster, program and address.", 1,
		"node", string(s.Node), "cluster", e.probes.Identity.Cluster.String(), "version", e.probes.Program, "url", own.Base)
	m.Gauge("sheaf_clock_offset_seconds", "How far this node's wall clock is ahead of the median of all coordinators' clocks.", e.core.Members.ClockOffset().Seconds())
	backupAge := math.Inf(1)
	if at, age := e.core.Members.LastBackup(); !at.IsZero() {
		backupAge = age.Seconds()
	}
	m.Gauge("sheaf_backup_age_seconds", "Time since the last backup was written and verified; +Inf if no backup is known.", backupAge)
	m.Flag("sheaf_leads", "Whether this node is the leader and is accepting requests.", s.Serving)
	m.Flag("sheaf_leader_known", "Whether this node knows the current leader.", s.Leader != "")
	m.Gauge("sheaf_time_behind_seconds", "How far cluster time is behind the clocks of a majority of nodes; negative if ahead. Leader only.", e.probes.Node.Behind().Seconds())
	m.Flag("sheaf_ready", "Whether /readyz reports the node as ready.", e.core.Members.Ready() == nil)
	health := e.core.Members.Monitor.Health()
	for _, ability := range []protocol.Ability{protocol.AbilityCommits, protocol.AbilityResults, protocol.AbilityReads} {
		blocked, kind := 0.0, ""
		if p := health.Blocking(ability); p != nil {
			blocked, kind = 1, p.Kind
		}
		m.Gauge("sheaf_blocked", "Whether the cluster has lost an ability, and to which kind of problem.", blocked, "ability", string(ability), "kind", kind)
	}
	for i, p := range health.Problems {
		sameLabels := func(o protocol.Problem) bool { return o.Kind == p.Kind && o.Node == p.Node }
		if !slices.ContainsFunc(health.Problems[:i], sameLabels) { // a series may appear only once
			m.Gauge("sheaf_problem", "Always 1, for each problem that sheaf operator health reports.", 1, "kind", p.Kind, "member", string(p.Node))
		}
	}
	certificate := e.probes.Front.Status()
	until := math.Inf(1)
	if !certificate.End.IsZero() {
		until = float64(certificate.End.Unix())
	}
	m.Gauge("sheaf_certificate_end_seconds", "When the client-facing certificate expires, in Unix time; +Inf if there is none, or if this node renews it.", until)
	m.Flag("sheaf_certificate_due", "Whether the client-facing certificate is overdue for renewal.", certificate.Due)
	m.Gauge("sheaf_term", "The current Raft term, which increases with each election.", float64(s.Term))
	m.Gauge("sheaf_log_last_index", "Index of the last entry in this node's log.", float64(s.Last))
	m.Gauge("sheaf_log_commit_index", "Index of the last entry that this node knows to be committed.", float64(s.Commit))
	m.Gauge("sheaf_log_applied_index", "Index of the last entry applied to this node's state.", float64(s.Applied))
	if voters, err := e.probes.Node.Voters(); err == nil {
		m.Gauge("sheaf_voters", "Number of voting coordinators.", float64(len(voters)))
	}
}

// writeLog writes what the log and the snapshots cost.
func (e *Exporter) writeLog(m *metrics.Writer) {
	x := e.probes.Node.Measures()
	m.Counter("sheaf_terms_led_total", "Terms in which this node became the leader.", float64(x.Terms.Load()))
	m.Counter("sheaf_commands_total", "Commands that this node submitted to the log as leader.", float64(x.Commands.Load()))
	m.Counter("sheaf_entries_applied_total", "Entries of the log applied to the state.", float64(x.Entries.Load()))
	m.Counter("sheaf_log_written_bytes_total", "Bytes of entries written to the log.", float64(x.LogBytes.Load()))
	m.Durations("sheaf_propose_seconds", "Time from receiving a command to applying it, on the leader.", &x.Propose)
	m.Durations("sheaf_apply_seconds", "Time to apply a batch of committed entries.", &x.Apply)
	m.Durations("sheaf_log_write_seconds", "Time to write entries to the log, including fsync.", &x.LogWrite)
	m.Durations("sheaf_snapshot_seconds", "Time to write a snapshot, including fsync.", &x.Persist)
	at, bytes := x.Snapshot()
	if !at.IsZero() {
		m.Gauge("sheaf_snapshot_age_seconds", "Time since the last snapshot; absent until the first snapshot after startup.", time.Since(at).Seconds())
		m.Gauge("sheaf_snapshot_bytes", "The size of the last snapshot.", float64(bytes))
	}
	m.Gauge("sheaf_log_unsnapshotted_bytes", "Bytes of entries applied since the last snapshot, which a restart must replay.", float64(e.probes.Node.BytesSinceSnapshot()))
}

// writeRequests writes what was answered.
func (e *Exporter) writeRequests(m *metrics.Writer) {
	c := &e.counts
	m.Durations("sheaf_exchange_seconds", "Duration of exchanges that this node handled as leader, including rejected ones.", &c.exchanges)
	for k := protocol.AckAccepted; int(k) < len(c.acks); k++ {
		m.Counter("sheaf_reports_total", "Reports from hosts, by outcome.", float64(c.acks[k].Load()), "ack", k.String())
	}
	m.Counter("sheaf_assignments_total", "Attempts assigned in responses.", float64(c.attempts.Load()))
	for k := range c.short {
		m.Counter("sheaf_short_answers_total", "Responses with fewer tasks than requested, by reason.", float64(c.short[k].Load()), "reason", string(reasons[k]))
	}
	for k := protocol.CodeMalformed; int(k) < len(c.refusals); k++ {
		m.Counter("sheaf_refusals_total", "Requests refused here, by reason.", float64(c.refusals[k].Load()), "reason", k.String())
	}
	m.Counter("sheaf_refusals_total", "", float64(c.otherCodes.Load()), "reason", "unknown")
	m.Counter("sheaf_shed_total", "Requests rejected because of overload.", float64(c.refusals[protocol.CodeOverloaded].Load()))
	if e.probes.Connections == nil {
		return
	}
	n := e.probes.Connections()
	m.Gauge("sheaf_connections", "Open client connections.", float64(n.Open))
	m.Counter("sheaf_connections_total", "Client connections accepted.", float64(n.Entered))
	m.Counter("sheaf_connections_closed_total", "Client connections closed to make room for new ones, longest waiting first.", float64(n.Cut))
	m.Counter("sheaf_connections_refused_total", "Client connections rejected because all existing connections were busy.", float64(n.Refused))
}

// writeState writes what the replicated state holds, the same on every node that has caught up.
func writeState(m *metrics.Writer, s *state.State) {
	t := tally(s)
	m.Gauge("sheaf_hosts", "Hosts that have enrolled.", float64(s.HostCount()))
	m.Gauge("sheaf_hosts_active", "Volunteer hosts seen in the last 30 days (not retired).", float64(s.Registry.HostCounts().Active))
	m.Gauge("sheaf_hosts_online", "Volunteer hosts seen in the last 15 minutes.", float64(s.Registry.Online(s.Cluster().Now).Hosts))
	for k, n := range t.Jobs {
		m.Gauge("sheaf_jobs", "Jobs, by state.", float64(n), "state", jobStates[k])
	}
	m.Gauge("sheaf_live_tasks", "Tasks that have started and are not yet sealed.", float64(t.Live))
	for _, v := range []struct {
		state string
		n     uint64
	}{
		{"untouched", t.untouched},
		{"waiting", t.waiting},
		{"decided", t.decided},
		{"released", t.released},
	} {
		m.Gauge("sheaf_tasks", "Tasks of running jobs, by state: not started, waiting for a host, decided but not released, or released but not sealed.", float64(v.n), "state", v.state)
	}
	m.Gauge("sheaf_open_attempts", "Attempts currently assigned to hosts.", float64(t.open))
	m.Counter("sheaf_attempts_total", "Total attempts assigned.", float64(t.Attempts))
	m.Counter("sheaf_results_total", "Total attempts that returned a result.", float64(t.Returned))
	m.Counter("sheaf_wrong_results_total", "Total results found to be wrong.", float64(t.Wrong))
	m.Counter("sheaf_verdicts_total", "Total tasks decided.", float64(t.Accepted), "verdict", "accepted")
	m.Counter("sheaf_verdicts_total", "", float64(t.Failed), "verdict", "failed")
	m.Counter("sheaf_sealed_tasks_total", "Total tasks whose records were sealed into sheaves.", float64(t.Sealed))
	m.Counter("sheaf_sealed_chunks_total", "Total chunks of 4,096 tasks sealed.", float64(t.Chunks))
}

// writeStorage writes what lies on the disk, and what room there is.
func (e *Exporter) writeStorage(ctx context.Context, m *metrics.Writer) {
	areas := []struct {
		name  string
		store storage.Blobs
	}{{"inputs", e.probes.Public}, {"outputs", e.probes.Outputs}}
	for _, x := range areas {
		if u, err := x.store.Usage(ctx); err == nil {
			m.Gauge("sheaf_blob_bytes", "Space used by blobs, including outputs in segments.", float64(u.Bytes), "area", x.name)
		}
	}
	for _, x := range areas {
		if u, err := x.store.Usage(ctx); err == nil {
			m.Gauge("sheaf_blobs", "Blobs on this node.", float64(u.Blobs), "area", x.name)
		}
	}
	k, ok := e.probes.Collected()
	if ok {
		m.Counter("sheaf_collect_rounds_total", "Number of scans for unused blobs, including failed scans, on this node's disk or (as leader) in the bucket.", float64(k.Rounds))
		m.Flag("sheaf_collect_failed", "Whether the last search for unused blobs failed.", k.Failed != "")
		m.Counter("sheaf_collect_deleted_blobs_total", "Unused blobs that were deleted.", float64(k.Gone.Blobs))
		m.Counter("sheaf_collect_deleted_bytes_total", "Bytes of unused blobs deleted, before compression.", float64(k.Gone.Bytes))
	}
	if e.probes.HasBucket {
		m.Counter("sheaf_collect_aside_blobs_total", "Unused blobs in the bucket that were put aside, to be deleted a day later.", float64(k.Aside.Blobs))
		m.Counter("sheaf_collect_aside_bytes_total", "Bytes of unused blobs set aside for deletion.", float64(k.Aside.Bytes))
		m.Counter("sheaf_collect_unfinished_total", "Unfinished uploads to the bucket that were removed.", float64(k.Broken))
	}
	if o, ok := e.probes.Outputs.(*disk.Outputs); ok {
		u := o.SmallUsage()
		m.Gauge("sheaf_segment_bytes", "Space used by small outputs in segments.", float64(u.Bytes))
		m.Gauge("sheaf_segment_blobs", "Small outputs in segments.", float64(u.Blobs))
	}
	if free, total, err := fsutil.Space(e.core.Dir); e.core.Dir != "" && err == nil {
		m.Gauge("sheaf_disk_free_bytes", "Free space on the data directory's disk.", float64(free))
		m.Gauge("sheaf_disk_bytes", "Size of the data directory's disk.", float64(total))
	}
}

// writeProcess writes what the process uses, under the usual names of Go programs.
func writeProcess(m *metrics.Writer) {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	m.Gauge("go_goroutines", "Goroutines.", float64(runtime.NumGoroutine()))
	m.Gauge("go_memstats_heap_alloc_bytes", "Bytes of allocated heap objects, including garbage not yet collected.", float64(mem.HeapAlloc))
	m.Gauge("go_memstats_sys_bytes", "Memory obtained from the system.", float64(mem.Sys))
	m.Counter("go_gc_pause_seconds_total", "Total garbage collection pause time.", float64(mem.PauseTotalNs)/1e9)
	if u, err := usage.Of(os.Getpid()); err == nil {
		m.Counter("process_cpu_seconds_total", "CPU time.", u.CPU.Seconds())
		m.Gauge("process_resident_memory_bytes", "Memory that is in use.", float64(u.Resident))
	}
	if open, limit, err := usage.Descriptors(); err == nil {
		m.Gauge("process_open_fds", "Open file descriptors.", float64(open))
		m.Gauge("process_max_fds", "The limit on open file descriptors.", float64(limit))
	}
	if machine, err := usage.Now(); err == nil {
		m.Counter("sheaf_machine_steal_ticks_total", "CPU steal time (given to other guests by the hypervisor), in ticks of 10 ms.", float64(machine.Stolen))
		m.Counter("sheaf_machine_ticks_total", "Total CPU time of the machine, including idle time, in ticks of 10 ms.", float64(machine.Total))
	}
}

// jobStates are the states of jobs, as metrics call them.
var jobStates = [...]string{"running", "done", "cancelled"}

// totals sums up the jobs of a state.
type totals struct {
	state.Totals
	untouched, waiting, decided, released, open uint64 // of running jobs, each task under one of these, or none
}

// tally goes over the jobs in memory and their levels, but over no task.
func tally(s *state.State) totals {
	t := totals{Totals: s.Archive.Totals()}
	for _, n := range s.ActiveJobs() {
		j, _ := s.Job(n)
		id := s.CurrentStage(n)
		t.untouched += s.Stage(id).Count - s.Stage(id).Cursor
		t.waiting += s.WaitingCount(id)
		t.open += uint64(s.StageOpen(id))
		for _, id := range j.Stages {
			st, released := s.Stage(id), s.Released(id)
			t.decided, t.released = t.decided+st.Accepted+st.Failed-released, t.released+released-s.Sealed(id)
		}
	}
	return t
}
