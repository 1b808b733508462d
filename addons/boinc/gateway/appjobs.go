package gateway

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// appJob is an attempt that a client computes with a version of the project's own application.
type appJob struct {
	*protocol.Attempt
	version choice
	spec    *task.JobSpec
}

// splitJobs separates the attempts with an application from those that Sheaf's own program computes.
func (c *contact) splitJobs(st *state.State, attempts []protocol.Attempt) (own []appJob, sandboxed []protocol.Attempt) {
	for i := range attempts {
		a := &attempts[i]
		if !task.PlatformOf(a.Task.Meter).Native() {
			sandboxed = append(sandboxed, *a)
		} else if n, ok := st.JobByID(a.Task.Job); ok {
			_, spec := st.Job(n)
			if v, ok := c.versionFor(a.Version.Project, cmp.Or(spec.BOINC, &task.BOINCApp{}).Name); ok {
				own = append(own, appJob{a, v, spec})
			}
		}
	}
	return own, sandboxed
}

// mostSummed is the size of the largest input whose MD5 is computed while a client waits for its reply.
const mostSummed = 64 << 20

// writeAppJobs is writeJobs for such attempts.
func (s *Server) writeAppJobs(ctx context.Context, x *writer, c *contact, jobs []appJob, bases []string, now, until task.Millis) error {
	from := rotated(bases, uint64(c.host.id))
	for i, j := range jobs {
		if !slices.ContainsFunc(jobs[:i], func(earlier appJob) bool { return earlier.version == j.version }) {
			j.version.write(x, from)
		}
		for _, in := range j.Task.Inputs {
			f := formats.File{Digest: in.Digest, Blob: in.Blob, Offset: in.Offset, Length: in.Length}
			if err := s.writeFile(ctx, x, f, access{j.IsPrivate(f.Blob), until}, f.Length <= mostSummed, j.spec.Inputs, from); err != nil {
				return err
			}
		}
		name := appJobName(j.Attempt, j.version.id)
		j.writeWorkunit(x, name)
		j.writeResult(x, name, s.ticket(c), bases, now)
	}
	return nil
}

// flops returns the speed that the client is told to expect. It corrects that by what it sees.
func (v choice) flops() float64 {
	if v.GPU != "" {
		return 20 * speed
	}
	return speed * float64(max(1, v.Cores))
}

func (v choice) write(x *writer, bases []string) {
	app{v.app.Name, label(cmp.Or(v.app.Title, v.app.Name), maxLabelBytes)}.write(x)
	for _, f := range v.Files {
		writeProgram(x, &f.Signed, bases)
	}
	x.open("app_version")
	x.text("app_name", v.app.Name)
	v.writeIdentity(x)
	x.text("api_version", v.API)
	x.decimal("flops", v.flops())
	cores := float64(max(1, v.Cores))
	if v.GPU != "" {
		cores = cmp.Or(float64(v.Cores), 0.1)
		x.open("coproc")
		x.text("type", v.GPU)
		x.integer("count", 1)
		x.close("coproc")
	}
	x.decimal("avg_ncpus", cores)
	if v.Threads {
		x.text("cmdline", "--nthreads "+strconv.Itoa(max(1, v.Cores)))
	}
	x.flagIf(v.Wrapper, "is_wrapper")
	for _, f := range v.Files {
		fileRef{name: f.File, openName: f.OpenName, main: f.Main, copied: f.Copy}.write(x)
	}
	x.close("app_version")
}

func (v choice) writeIdentity(x *writer) {
	x.text("platform", string(v.Platform))
	x.integer("version_num", int64(v.Number))
	x.text("plan_class", v.Class)
}

// commandLine returns a task's arguments in the form that BOINC splits again. Each version chooses its own threads.
func (j *appJob) commandLine() string {
	args := slices.Clone(j.Task.Args[j.spec.BOINC.Skip:])
	if n := len(args) - 2; n >= 0 && slices.Equal(args[n:], []string{"--nthreads", strconv.Itoa(j.Task.Setup.Cores())}) {
		args = args[:n]
	}
	for i, arg := range args {
		if strings.ContainsAny(arg, " '") {
			args[i] = `"` + arg + `"`
		}
	}
	return strings.Join(args, " ")
}

// writeWorkunit writes what a job reads. Inputs and outputs are real files in the slot, as they are in the sandbox. That
// suits every program.
func (j *appJob) writeWorkunit(x *writer, name string) {
	limits := j.Task.Limits
	disk := int64(limits.Output + j.Task.Setup.Space().Scratch)
	x.open("workunit")
	x.text("name", name)
	x.text("app_name", j.version.app.Name)
	x.text("command_line", j.commandLine())
	for _, in := range j.Task.Inputs {
		fileRef{name: in.Digest.String(), openName: in.Path, copied: true}.write(x)
		disk += in.Length
	}
	for _, dir := range j.Task.Setup.OrZero().Dirs { // the client creates a directory only for a file in it
		fileRef{name: j.version.Files[0].File, openName: dir + "/.keep"}.write(x)
	}
	for _, f := range j.version.Files {
		disk += f.Size
	}
	x.decimal("rsc_fpops_est", float64(j.spec.BOINC.Work))
	x.decimal("rsc_fpops_bound", min(float64(limits.Wall)/1e3, float64(limits.Work)/1e9)*j.version.flops())
	x.integer("rsc_memory_bound", int64(limits.Memory))
	x.integer("rsc_disk_bound", disk)
	x.close("workunit")
}

func (j *appJob) writeResult(x *writer, name, ticket string, bases []string, now task.Millis) {
	files := j.Task.Setup.Space().ResultFiles()
	for k := range files {
		writeUpload(x, outputName(name, k), int64(j.Task.Limits.Output), ticket, bases)
	}
	beginResult(x, name, now+task.Millis(j.DeadlineMillis))
	j.version.writeIdentity(x)
	for k, file := range files {
		fileRef{name: outputName(name, k), openName: file, copied: true, optional: true}.write(x)
	}
	x.close("result")
}
