package gateway

import (
	"bytes"
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// speed is how many counted instructions a core is said to do in a second. The client corrects that by what it sees.
const speed = 2e9

// bundleSeconds is how long a job of several tasks is meant to be. The client takes seconds to begin and end one.
const bundleSeconds = 60

// job is what BOINC calls a workunit, and its one result.
type job struct {
	formats.Job
	name   string
	app    app
	work   float64      // counted instructions, about
	shared []task.Input // that the other tasks of its level read, too
}

// bundle makes jobs of attempts: short tasks of one level go together, but each core gets a job.
func bundle(st *state.State, attempts []protocol.Attempt, cores int) (jobs []job) {
	most := ceiling(float64(len(attempts))/float64(cores), maxBundle)
	for len(attempts) > 0 {
		first, n := &attempts[0].Task, 1
		work, shared := aboutLevel(st, first)
		for n < min(most, len(attempts)) && float64(n+1)*work <= bundleSeconds*speed && follows(attempts[n-1].ID, attempts[n].ID) &&
			attempts[n].Task.Job == first.Job && attempts[n].Task.Level == first.Level {
			n++
		}
		name := jobName(attempts[:n])
		jobs = append(jobs, job{Job: formats.Job{Attempts: attempts[:n]}, name: name, app: appOf(st, attempts[0].Version.Project), work: float64(n) * work, shared: shared})
		attempts = attempts[n:]
	}
	return jobs
}

// aboutLevel says how many instructions a task will take, about: as many as those of its job so far, or a guess. And it
// finds the inputs that all tasks of its level have.
func aboutLevel(st *state.State, t *task.Task) (work float64, shared []task.Input) {
	work = min(float64(t.Limits.Work), float64(t.Limits.Wall)/1000*speed) / 4
	n, ok := st.JobByID(t.Job)
	if !ok {
		return work, nil
	}
	j, spec := st.Job(n)
	if used, results, _ := j.Use(); results > 0 {
		work = max(1, float64(used)/float64(results)) * validation.WorkPerCredit
	}
	if t.Level > 0 && spec.Reduce != nil {
		return work, slices.Concat(spec.Reduce.Inputs, spec.Results)
	}
	return work, slices.Concat(spec.Inputs, spec.Results)
}

// writeJobs writes jobs with all that they need: the application, and where each file is.
func (s *Server) writeJobs(ctx context.Context, x *writer, c *contact, jobs []job, bases []string, now, until task.Millis) error {
	writeProgram(x, &c.application.Signed, rotated(bases, uint64(c.host.id)))
	written := map[task.Digest]bool{}
	for i := range jobs {
		j := &jobs[i]
		if !slices.ContainsFunc(jobs[:i], func(earlier job) bool { return earlier.app == j.app }) {
			j.app.write(x)
			j.app.writeVersion(x, c.application)
		}
		files, first := j.Files(), j.Attempts[0]
		for k := range j.Attempts { // applications of older releases refuse this field
			j.Attempts[k].Private = false
		}
		command, fits := j.Argument()
		if !fits {
			file, err := s.storeJobFile(ctx, j, access{first.Private, until})
			if err != nil {
				return err
			}
			files = append(files, file)
		}
		for _, f := range files {
			if !written[f.Digest] {
				written[f.Digest] = true
				turn := uint64(c.host.id) + uint64(f.Digest[0])
				if err := s.writeFile(ctx, x, f, access{first.IsPrivate(f.Blob), until}, f.Length == formats.WholeBlob, j.shared, rotated(bases, turn)); err != nil {
					return err
				}
			}
		}
		j.writeWorkunit(x, command, files)
		j.writeResult(x, c.application, s.ticket(c), bases, now)
	}
	return nil
}

// storeJobFile makes a job that is too large for a command line a download. It is kept for a day, as unused blobs are.
func (s *Server) storeJobFile(ctx context.Context, j *job, a access) (formats.File, error) {
	b := j.Encode()
	f := formats.File{Digest: task.Sum(b), Blob: task.Sum(b), Length: int64(len(b))}
	return f, s.store(a).Put(ctx, f.Blob, f.Length, bytes.NewReader(b))
}

// rotated returns the coordinators in the order in which a client is to try them for a download. Clients begin with the
// first, so different turns spread the downloads.
func rotated(bases []string, turn uint64) []string {
	first := turn % uint64(len(bases))
	return slices.Concat(bases[first:], bases[:first])
}

func writeProgram(x *writer, v *formats.Signed, bases []string) {
	x.open("file_info")
	x.text("name", v.File)
	x.urls("download_url", bases, ProgramPath(v)[1:])
	x.flag("executable")
	x.verbatim("file_signature", string(v.Signature))
	x.integer("nbytes", v.Size)
	x.close("file_info")
}

func (a app) write(x *writer) {
	x.open("app")
	x.text("name", a.name)
	x.text("user_friendly_name", a.friendlyName)
	x.close("app")
}

func (a app) writeVersion(x *writer, v *formats.Version) {
	x.open("app_version")
	x.text("app_name", a.name)
	x.integer("version_num", int64(v.Number))
	x.text("api_version", formats.APIVersion)
	x.text("platform", string(v.Platform))
	x.integer("avg_ncpus", 1)
	x.integer("flops", speed)
	fileRef{name: v.File, main: true}.write(x)
	x.close("app_version")
}

// For how many seconds after its last job was sent a client keeps a file that further ones will need.
const (
	moduleKept = 24 * 60 * 60
	inputKept  = 60 * 60 // it may have gigabytes
)

// writeFile says where a module or an input is. An MD5 means reading the file here, so the inputs of Sheaf's own program
// go without one: it checks their digests itself.
func (s *Server) writeFile(ctx context.Context, x *writer, f formats.File, a access, withMD5 bool, shared []task.Input, bases []string) error {
	x.open("file_info")
	x.text("name", f.Digest.String())
	if f.Length == formats.WholeBlob {
		x.flag("sticky")
		x.integer("sticky_lifetime", moduleKept)
	} else if slices.ContainsFunc(shared, func(in task.Input) bool { return in.Blob == f.Digest }) {
		x.flag("sticky")
		x.integer("sticky_lifetime", inputKept)
	}
	if withMD5 {
		m, err := s.measure(ctx, f, a)
		if err != nil {
			return err
		}
		f.Length = m.size
		x.text("md5_cksum", string(m.md5))
	}
	x.integer("nbytes", f.Length)
	x.urls("download_url", bases, s.link(f, a))
	x.close("file_info")
	return nil
}

// writeWorkunit writes what a job reads. Without a command, the last of the files is the job file.
func (j *job) writeWorkunit(x *writer, command string, files []formats.File) {
	seconds := 0.0
	for i := range j.Attempts {
		seconds += float64(j.Attempts[i].Task.Limits.Wall) / 1000
	}
	x.open("workunit")
	x.text("name", j.name)
	x.text("app_name", j.app.name)
	x.decimal("rsc_fpops_est", max(j.work, speed))
	x.decimal("rsc_fpops_bound", (10*seconds+3600)*speed) // the application keeps the tasks' own limits; this ends one that hangs
	x.integer("rsc_memory_bound", j.MemoryBound())
	x.integer("rsc_disk_bound", j.DiskBound())
	x.verbatim("command_line", formats.Command+" "+command)
	for i, f := range files {
		ref := fileRef{name: f.Digest.String(), openName: formats.OpenName(f.Digest)}
		if command == "" && i == len(files)-1 {
			ref.openName = formats.JobName
		}
		ref.write(x)
	}
	x.close("workunit")
}

// writeResult writes what a job leaves, and until when.
func (j *job) writeResult(x *writer, v *formats.Version, ticket string, bases []string, now task.Millis) {
	writeUpload(x, j.name+resultSuffix, j.ResultBound(), ticket, bases)
	beginResult(x, j.name, now+task.Millis(j.Attempts[0].DeadlineMillis))
	x.text("platform", string(v.Platform))
	x.integer("version_num", int64(v.Number))
	fileRef{name: j.name + resultSuffix, openName: formats.ResultName, optional: true}.write(x)
	x.close("result")
}

func writeUpload(x *writer, name string, most int64, ticket string, bases []string) {
	x.open("file_info")
	x.text("name", name)
	x.integer("max_nbytes", most)
	x.urls("upload_url", bases, uploadPath(ticket))
	x.verbatim("xml_signature", ticket)
	x.close("file_info")
}

func beginResult(x *writer, name string, deadline task.Millis) {
	x.open("result")
	x.text("name", name)
	x.text("wu_name", name)
	x.integer("report_deadline", unixTime(deadline))
	x.flag("report_immediately")
}

// urls writes a path at every coordinator. The client tries one after the other.
func (x *writer) urls(tag string, bases []string, path string) {
	for _, base := range bases {
		x.text(tag, base+path)
	}
}
