package coordinator

import (
	"context"
	"crypto/hmac"
	"errors"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/metrics"
	"github.com/sheafgrid/sheaf/internal/usage"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// pathMetrics answers Prometheus.
const pathMetrics = "/metrics"

// serveMetrics answers with all measurements. Some tell of results before their release (T3), so callers must be on
// this machine or show the metrics token.
func (a *Assembly) serveMetrics(w http.ResponseWriter, r *http.Request) {
	if !onThisMachine(r) && !a.showsToken(r) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="metrics"`)
		http.Error(w, "metrics are for this cluster's operator: ask from the machine itself, or show the token in the file metrics-token of the data folder", http.StatusUnauthorized)
		return
	}
	var m metrics.Writer
	a.writeMetrics(r.Context(), &m)
	answer.Send(w, http.StatusOK, metrics.ContentType, "no-store", m.Bytes())
}

// onThisMachine reports whether a request began on this machine, and not behind a proxy.
func onThisMachine(r *http.Request) bool {
	for _, h := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	ip := net.ParseIP(host)
	return err == nil && ip != nil && ip.IsLoopback()
}

// showsToken reports whether a request has the metrics token: as Prometheus sends it, or as a browser's password.
func (a *Assembly) showsToken(r *http.Request) bool {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		_, token, ok = r.BasicAuth()
	}
	return ok && hmac.Equal([]byte(token), []byte(a.parts.Identity.MetricsToken()))
}

// seesDetails reports whether the reader of /health is the operator. Being on this machine is enough only where nobody
// else is meant to reach the node: a proxy passes every page on, and need not say that it is one.
func (a *Assembly) seesDetails(r *http.Request) bool {
	own, err := protocol.ParseAddress(a.parts.Identity.URL)
	return a.showsToken(r) || err == nil && members.Loopback(net.JoinHostPort(own.Hostname(), "0")) && onThisMachine(r)
}

// WriteScrapeFiles puts into the data folder what Prometheus needs on another machine: the token, and the certificate
// of the authority behind the cluster's own certificates.
func (a *Assembly) WriteScrapeFiles() error {
	id := &a.parts.Identity
	authority, err := id.AuthorityForClients()
	if err != nil {
		return err
	}
	return errors.Join(
		fsutil.WriteFileAtomic(filepath.Join(a.parts.Dir, "metrics-token"), []byte(id.MetricsToken()+"\n"), 0o600),
		fsutil.WriteFileAtomic(filepath.Join(a.parts.Dir, "authority.pem"), authority.PEM(), 0o644),
	)
}

// writeMetrics writes all metrics. Names never change, and no label has a value that a stranger chooses.
func (a *Assembly) writeMetrics(ctx context.Context, m *metrics.Writer) {
	a.writeNode(m)
	a.writeLog(m)
	a.writeRequests(m)
	if a.parts.Link != nil {
		a.parts.Link.WriteMetrics(m)
	}
	a.Node.View(func(s *state.State) { writeState(m, s) })
	a.writeStorage(ctx, m)
	a.writeBacklog(m)
	writeProcess(m)
	m.Gauge("process_start_time_seconds", "When this node started, in Unix time.", float64(a.started.Unix()))
}

// writeNode writes how this node stands in its cluster.
func (a *Assembly) writeNode(m *metrics.Writer) {
	s := a.Node.Status()
	own, _ := protocol.ParseAddress(a.parts.Identity.URL) // it was checked at the start
	m.Gauge("sheaf_info", "1, with the node's name, cluster, program and address.", 1,
		"node", string(s.Node), "cluster", a.parts.Identity.Cluster.String(), "version", a.parts.Program, "url", own.Base)
	m.Gauge("sheaf_clock_offset_seconds", "How far this node's wall clock is ahead of the median of all coordinators' clocks.", a.members.ClockOffset().Seconds())
	backupAge := math.Inf(1)
	if at, age := a.members.LastBackup(); !at.IsZero() {
		backupAge = age.Seconds()
	}
	m.Gauge("sheaf_backup_age_seconds", "Since the last backup was written and checked; +Inf: none is known.", backupAge)
	m.Flag("sheaf_leads", "Whether this node leads and takes requests.", s.Serving)
	m.Flag("sheaf_leader_known", "Whether this node knows who leads.", s.Leader != "")
	m.Gauge("sheaf_time_behind_seconds", "By how much cluster time is behind the clocks of a majority; negative: ahead. On the leader.", a.Node.Behind().Seconds())
	m.Flag("sheaf_ready", "Whether /readyz says so.", a.ready() == nil)
	end, due := a.parts.Front.End()
	until := math.Inf(1)
	if !end.IsZero() {
		until = float64(end.Unix())
	}
	m.Gauge("sheaf_certificate_end_seconds", "When the certificate for clients ends, in Unix time; +Inf: there is none, or this node renews it.", until)
	m.Flag("sheaf_certificate_due", "Whether that certificate should have been renewed by now.", due)
	m.Gauge("sheaf_term", "Raft's term: it goes up with each election.", float64(s.Term))
	m.Gauge("sheaf_log_last_index", "The last entry of the log here.", float64(s.Last))
	m.Gauge("sheaf_log_commit_index", "The last entry that this node knows to be on a majority.", float64(s.Commit))
	m.Gauge("sheaf_log_applied_index", "The last entry applied to the state here.", float64(s.Applied))
	if voters, err := a.Node.Voters(); err == nil {
		m.Gauge("sheaf_voters", "Coordinators whose votes count.", float64(len(voters)))
	}
}

// writeLog writes what the log and the snapshots cost.
func (a *Assembly) writeLog(m *metrics.Writer) {
	x := a.Node.Measures()
	m.Counter("sheaf_terms_led_total", "Terms in which this node came to lead.", float64(x.Terms.Value()))
	m.Counter("sheaf_commands_total", "Commands that went through the log from here, the leader.", float64(x.Commands.Value()))
	m.Counter("sheaf_entries_applied_total", "Entries of the log applied to the state.", float64(x.Entries.Value()))
	m.Counter("sheaf_log_written_bytes_total", "Bytes of entries written to the log.", float64(x.LogBytes.Value()))
	m.Durations("sheaf_propose_seconds", "From a command's coming until it is applied, on the leader.", &x.Propose)
	m.Durations("sheaf_apply_seconds", "Applying entries that were committed together.", &x.Apply)
	m.Durations("sheaf_log_write_seconds", "Writing entries to the log, fsync included.", &x.LogWrite)
	m.Durations("sheaf_snapshot_seconds", "Writing a snapshot, fsync included.", &x.Persist)
	at, bytes := x.Snapshot()
	if !at.IsZero() {
		m.Gauge("sheaf_snapshot_age_seconds", "Since the last snapshot; not there before the first since the start.", time.Since(at).Seconds())
		m.Gauge("sheaf_snapshot_bytes", "The size of the last snapshot.", float64(bytes))
	}
	m.Gauge("sheaf_log_unsnapshotted_bytes", "Bytes of entries applied since the last snapshot: what a restart reads.", float64(a.Node.BytesSinceSnapshot()))
}

// writeRequests writes what was answered.
func (a *Assembly) writeRequests(m *metrics.Writer) {
	c := &a.counts
	m.Durations("sheaf_exchange_seconds", "Exchanges carried out here, the leader, refused ones included.", &c.exchanges)
	for k := protocol.AckAccepted; int(k) < len(c.acks); k++ {
		m.Counter("sheaf_reports_total", "Reports of hosts, by what became of them.", float64(c.acks[k].Value()), "ack", k.String())
	}
	m.Counter("sheaf_assignments_total", "Attempts handed out in answers.", float64(c.attempts.Value()))
	for k := range c.short {
		m.Counter("sheaf_short_answers_total", "Answers with fewer tasks than wanted, by reason.", float64(c.short[k].Value()), "reason", string(reasons[k]))
	}
	for k := protocol.CodeMalformed; int(k) < len(c.refusals); k++ {
		m.Counter("sheaf_refusals_total", "Requests refused here, by reason.", float64(c.refusals[k].Value()), "reason", k.String())
	}
	m.Counter("sheaf_refusals_total", "", float64(c.otherCodes.Value()), "reason", "unknown")
	m.Counter("sheaf_shed_total", "Requests sent away because of too much to do.", float64(c.refusals[protocol.CodeOverloaded].Value()))
	if a.parts.Connections == nil {
		return
	}
	n := a.parts.Connections()
	m.Gauge("sheaf_connections", "Connections of clients.", float64(n.Open))
	m.Counter("sheaf_connections_total", "Connections of clients that were let in.", float64(n.Entered))
	m.Counter("sheaf_connections_closed_total", "Connections of clients closed to make room for others, the longest waiting first.", float64(n.Cut))
	m.Counter("sheaf_connections_refused_total", "Connections of clients turned away: all others were being served.", float64(n.Refused))
}

// writeState writes what the replicated state holds, the same on every node that has caught up.
func writeState(m *metrics.Writer, s *state.State) {
	t := tally(s)
	m.Gauge("sheaf_hosts", "Hosts that have enrolled.", float64(s.HostCount()))
	m.Gauge("sheaf_hosts_active", "Volunteers' hosts that are not retired: they called in the last 30 days.", float64(s.Registry.HostCounts().Active))
	m.Gauge("sheaf_hosts_online", "Volunteers' hosts that called in the last 15 minutes.", float64(s.Registry.Online(s.Cluster().Now).Hosts))
	for k, n := range t.jobs {
		m.Gauge("sheaf_jobs", "Jobs, by state.", float64(n), "state", jobStates[k])
	}
	m.Gauge("sheaf_live_tasks", "Tasks that have a record: begun, and not sealed.", float64(t.live))
	for _, v := range []struct {
		state string
		n     uint64
	}{
		{"untouched", t.untouched},
		{"waiting", t.waiting},
		{"decided", t.decided},
		{"released", t.released},
	} {
		m.Gauge("sheaf_tasks", "Tasks of running jobs: untouched, waiting for a host, decided and not released, released and not sealed.", float64(v.n), "state", v.state)
	}
	m.Gauge("sheaf_open_attempts", "Attempts that hosts have.", float64(t.open))
	m.Counter("sheaf_attempts_total", "Attempts handed out, ever.", float64(t.attempts))
	m.Counter("sheaf_results_total", "Attempts that brought a result, ever.", float64(t.returned))
	m.Counter("sheaf_wrong_results_total", "Results found wrong, ever.", float64(t.wrong))
	m.Counter("sheaf_verdicts_total", "Tasks decided, ever.", float64(t.accepted), "verdict", "accepted")
	m.Counter("sheaf_verdicts_total", "", float64(t.failed), "verdict", "failed")
	m.Counter("sheaf_sealed_tasks_total", "Tasks whose records have gone into sheaves, ever.", float64(t.sealed))
	m.Counter("sheaf_sealed_chunks_total", "Chunks of 4,096 tasks that were sealed, ever.", float64(t.chunks))
}

// writeStorage writes what lies on the disk, and what room there is.
func (a *Assembly) writeStorage(ctx context.Context, m *metrics.Writer) {
	areas := []struct {
		name  string
		store storage.Blobs
	}{{"inputs", a.parts.Public}, {"outputs", a.parts.Outputs}}
	for _, x := range areas {
		if u, err := x.store.Usage(ctx); err == nil {
			m.Gauge("sheaf_blob_bytes", "Room that blobs take, outputs in segments included.", float64(u.Bytes), "area", x.name)
		}
	}
	for _, x := range areas {
		if u, err := x.store.Usage(ctx); err == nil {
			m.Gauge("sheaf_blobs", "Blobs on this node.", float64(u.Blobs), "area", x.name)
		}
	}
	k, ok := a.collected()
	if ok {
		m.Counter("sheaf_collect_rounds_total", "Searches for unused blobs, failed ones included: on this node's disk, or, while it leads, in the bucket.", float64(k.Rounds))
		m.Flag("sheaf_collect_failed", "Whether the last search for unused blobs failed.", k.Failed != "")
		m.Counter("sheaf_collect_deleted_blobs_total", "Unused blobs that were deleted.", float64(k.Gone.Blobs))
		m.Counter("sheaf_collect_deleted_bytes_total", "Their bytes, before compression.", float64(k.Gone.Bytes))
	}
	if a.shared != nil {
		m.Counter("sheaf_collect_aside_blobs_total", "Unused blobs in the bucket that were put aside, to be deleted a day later.", float64(k.Aside.Blobs))
		m.Counter("sheaf_collect_aside_bytes_total", "Their bytes.", float64(k.Aside.Bytes))
		m.Counter("sheaf_collect_unfinished_total", "Unfinished uploads to the bucket that were removed.", float64(k.Broken))
	}
	if o, ok := a.parts.Outputs.(*disk.Outputs); ok {
		u := o.SmallUsage()
		m.Gauge("sheaf_segment_bytes", "Room that small outputs take in segments.", float64(u.Bytes))
		m.Gauge("sheaf_segment_blobs", "Small outputs in segments.", float64(u.Blobs))
	}
	if free, total, err := fsutil.Space(a.parts.Dir); a.parts.Dir != "" && err == nil {
		m.Gauge("sheaf_disk_free_bytes", "Room left on the disk of the data folder.", float64(free))
		m.Gauge("sheaf_disk_bytes", "Size of the disk of the data folder.", float64(total))
	}
}

// writeBacklog writes how many copies of blobs are waiting for peers.
func (a *Assembly) writeBacklog(m *metrics.Writer) {
	total := 0.0
	for _, blobs := range a.blobs.Backlog() {
		total += float64(blobs)
	}
	m.Gauge("sheaf_blob_backlog", "Copies of blobs that this node still has to send to other coordinators.", total)
}

// writeProcess writes what the process uses, under the usual names of Go programs.
func writeProcess(m *metrics.Writer) {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	m.Gauge("go_goroutines", "Goroutines.", float64(runtime.NumGoroutine()))
	m.Gauge("go_memstats_heap_alloc_bytes", "Bytes of objects, dead ones that were not collected yet included.", float64(mem.HeapAlloc))
	m.Gauge("go_memstats_sys_bytes", "Memory got from the system.", float64(mem.Sys))
	m.Counter("go_gc_pause_seconds_total", "Time that everything stood still for the collector.", float64(mem.PauseTotalNs)/1e9)
	if u, err := usage.Of(os.Getpid()); err == nil {
		m.Counter("process_cpu_seconds_total", "CPU time.", u.CPU.Seconds())
		m.Gauge("process_resident_memory_bytes", "Memory that is in use.", float64(u.Resident))
	}
	if open, limit, err := usage.Descriptors(); err == nil {
		m.Gauge("process_open_fds", "Open file descriptors.", float64(open))
		m.Gauge("process_max_fds", "The limit on open file descriptors.", float64(limit))
	}
	if machine, err := usage.Now(); err == nil {
		m.Counter("sheaf_machine_steal_ticks_total", "Processor time that the machine's own host gave to others, in ticks of 10 ms.", float64(machine.Stolen))
		m.Counter("sheaf_machine_ticks_total", "Processor time of the machine, idle time included, in ticks of 10 ms.", float64(machine.Total))
	}
}

// reasons are why a host may get fewer tasks than it wants.
var reasons = [...]task.Reason{
	task.ReasonNoJobs, task.ReasonNotAllowed, task.ReasonAllGiven, task.ReasonInFlight, task.ReasonHostFull, task.ReasonGaveBack,
	task.ReasonMemory, task.ReasonNative, task.ReasonPlatform, task.ReasonClass, task.ReasonImage, task.ReasonStarting, task.ReasonOverloaded,
}

// counts is what this node has answered since its start. Counting takes a few atomic additions.
type counts struct {
	exchanges  metrics.Durations // answered, refused ones included
	acks       [protocol.AckRefused + 1]metrics.Counter
	attempts   metrics.Counter // handed out
	short      [len(reasons)]metrics.Counter
	refusals   [protocol.CodeInternal + 1]metrics.Counter
	otherCodes metrics.Counter
}

// refused counts a refusal.
func (c *counts) refused(code protocol.Code) {
	if int(code) < len(c.refusals) {
		c.refusals[code].Add(1)
	} else {
		c.otherCodes.Add(1)
	}
}

// answered counts an exchange, and what it was answered with.
func (c *counts) answered(since time.Time, r *protocol.ExchangeReply) {
	c.exchanges.Since(since)
	if r == nil {
		return
	}
	var acks [len(c.acks)]uint64
	for _, a := range r.Acks {
		if int(a) < len(acks) {
			acks[a]++
		}
	}
	for a, n := range acks {
		if n > 0 {
			c.acks[a].Add(n)
		}
	}
	if len(r.Attempts) > 0 {
		c.attempts.Add(uint64(len(r.Attempts)))
	}
	if k := slices.Index(reasons[:], r.Reason); k >= 0 {
		c.short[k].Add(1)
	}
}

// jobStates are the states of jobs, as metrics call them.
var jobStates = [...]string{"running", "done", "cancelled"}

// totals sums up the jobs of a state.
type totals struct {
	jobs                                        [len(jobStates)]int
	untouched, waiting, decided, released, open uint64 // of running jobs, each task under one of these, or none
	live, accepted, failed, sealed              uint64 // tasks
	chunks                                      uint64 // sealed
	attempts, returned, wrong                   uint64
}

// tally goes over all jobs and their levels, but over no task.
func tally(s *state.State) (t totals) {
	for n := task.JobNumber(1); n <= s.Jobs(); n++ {
		j, _ := s.Job(n)
		switch j.State {
		case state.JobRunning:
			t.jobs[0]++
			t.running(s, n)
		case state.JobDone:
			t.jobs[1]++
		case state.JobCancelled:
			t.jobs[2]++
		}
		t.attempts, t.returned, t.wrong = t.attempts+j.Attempts, t.returned+j.Returned, t.wrong+j.Wrong
		for _, id := range j.Stages {
			st := s.Stage(id)
			// The last chunk of a cancelled job may be sealed before it was begun whole.
			sealed := min(s.Sealed(id), st.Cursor)
			t.live, t.sealed, t.chunks = t.live+st.Cursor-sealed, t.sealed+sealed, t.chunks+st.Sealed
			t.accepted, t.failed = t.accepted+st.Accepted, t.failed+st.Failed
			if j.State == state.JobRunning {
				released := s.Released(id)
				t.decided, t.released = t.decided+st.Accepted+st.Failed-released, t.released+released-sealed
			}
		}
	}
	return t
}

// running adds the current level of a running job.
func (t *totals) running(s *state.State, n task.JobNumber) {
	id := s.CurrentStage(n)
	st := s.Stage(id)
	t.untouched += st.Count - st.Cursor
	t.waiting += s.WaitingCount(id)
	t.open += uint64(s.StageOpen(id))
}
