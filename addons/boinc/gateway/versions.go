package gateway

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// This file chooses among the versions of projects' own applications. They run outside the sandbox, so this is the one
// place that lets a client have them: they must be in the cluster's signed list, and the account must trust the project.

// choice is the version of an application that a device would run.
type choice struct {
	*formats.AppVersion
	app *formats.App
	id  uint32
}

// chooseVersions gives each of a machine's devices the best version of every application that it may run.
func (c *contact) chooseVersions(signed *formats.Application, trusted []string) {
	for i := range signed.Apps {
		app := &signed.Apps[i]
		if !slices.Contains(trusted, app.Project) {
			if slices.Contains(c.allow, app.Project) {
				c.untrusted = app.Project
			}
			continue
		}
		for _, d := range c.devices {
			var best *formats.AppVersion
			for k := range app.Versions {
				if v := &app.Versions[k]; c.canRun(d, v) && (best == nil || c.prefers(v, best)) {
					best = v
				}
			}
			if best != nil {
				d.choices = append(d.choices, choice{best, app, best.ID()})
			}
		}
	}
}

func (c *contact) canRun(d *device, v *formats.AppVersion) bool {
	if v.GPU != d.gpu || v.Cores > int(c.facts.Cores) || !slices.Contains(c.platforms, v.Platform) {
		return false
	}
	if len(v.Features) > 0 {
		has := strings.Fields(strings.ToLower(string(c.features)))
		if slices.ContainsFunc(v.Features, func(feature string) bool { return !slices.Contains(has, feature) }) {
			return false
		}
	}
	// The client makes the same test, and would abort every task.
	for _, api := range [][2]string{{"opencl", "opencl"}, {"cuda", "cuda"}, {"ati", "cal"}} {
		if d.gpu != "" && strings.Contains(v.Class, api[0]) {
			return slices.Contains(d.interfaces, api[1])
		}
	}
	return true
}

// prefers ranks versions by the client's order of platforms, and then by what they make use of.
func (c *contact) prefers(v, other *formats.AppVersion) bool {
	return cmp.Or(
		slices.Index(c.platforms, other.Platform)-slices.Index(c.platforms, v.Platform),
		max(v.Cores, 1)-max(other.Cores, 1), len(v.Features)-len(other.Features), v.Number-other.Number,
	) > 0
}

func (c *contact) runsApps() bool {
	return slices.ContainsFunc(c.devices, func(d *device) bool { return len(d.choices) > 0 })
}

func (d *device) apps() (names []string) {
	for _, v := range d.choices {
		names = append(names, v.app.Project+"/"+v.app.Name)
	}
	return names
}

// horizon is for how many seconds a machine gets work ahead. BOINC's clients ask for half a day, and would keep a job
// waiting that others could finish in minutes.
const horizon = 300

// want is how many attempts a device is to get: one for each idle core or GPU, and as many as fill its next minutes if
// they are as long as those that it reports.
func (d *device) want() int {
	seconds, width := min(d.seconds, max(0, horizon-d.busy)*d.count), 1.0
	for _, v := range d.choices {
		if d.gpu == "" {
			width = max(width, float64(v.Cores))
		}
	}
	ahead := min(seconds, 1)
	if d.reported > 0 {
		ahead = seconds / max(d.ran/float64(d.reported), 0.01)
	}
	return ceiling(max(min(d.idle, d.count), ahead)/width, protocol.MaxWanted)
}

// count notes how long a finished job took, for the device that ran it. A CPU with applications ignores WebAssembly, whose
// comparisons take only moments.
func (c *contact) count(f *finished, tasks int) {
	_, version, _ := parseName(f.name)
	for _, d := range c.devices {
		if slices.ContainsFunc(d.choices, func(v choice) bool { return v.id == version }) || version == 0 && d.gpu == "" && len(d.choices) == 0 {
			d.reported, d.ran = d.reported+tasks, d.ran+f.seconds
		}
	}
}

// askForWork adds the devices' demands to an exchange.
func (c *contact) askForWork(x *protocol.Exchange) {
	for _, d := range c.devices {
		if c.unfit != "" || len(d.choices) == 0 && (d.gpu != "" || c.application == nil) {
			continue
		}
		d.wanted = d.want()
		x.Want += uint16(d.wanted)
		if d.gpu == "" {
			x.Apps = d.apps()
		} else {
			x.GPUs = append(x.GPUs, protocol.GPU{Apps: d.apps(), Want: uint16(d.wanted)})
		}
	}
	if c.wanted = int(x.Want); c.runsApps() {
		x.ImageRoom = uint64(c.disk())
	}
}

// versionFor returns the version for the next attempt with an application. As in the scheduler, GPUs come first.
func (c *contact) versionFor(project, app string) (v choice, ok bool) {
	for _, d := range c.devices {
		if i := slices.IndexFunc(d.choices, func(v choice) bool { return v.app.Project == project && v.app.Name == app }); i >= 0 {
			if v, ok = d.choices[i], true; d.wanted > 0 {
				d.wanted--
				break
			}
		}
	}
	return v, ok
}

// CheckJob returns why BOINC clients could not compute a project's job with its application, if they could not.
func (s *Server) CheckJob(project string, spec *task.JobSpec) error {
	return checkJob(s.publishedApplication(), project, spec)
}

// checkRunningJobs refuses a list that would change the program of a job while it runs.
func checkRunningJobs(st *state.State, list *formats.Application) error {
	for _, n := range st.ActiveJobs() {
		if j, spec := st.Job(n); spec.BOINC != nil && checkJob(list, st.Project(j.Project).Name, spec) != nil {
			return fmt.Errorf("job %s still uses a version of %s that this would replace; wait until it has ended, or cancel it", j.ID, spec.BOINC.Name)
		}
	}
	return nil
}

func checkJob(list *formats.Application, project string, spec *task.JobSpec) error {
	app := list.FindApp(project, spec.BOINC.Name)
	if app == nil {
		return protocol.Refuse(protocol.CodeNotAllowed, "boinc.app: the operator has not signed an application %q for project %s; ask for that, or remove boinc from the job file", spec.BOINC.Name, project)
	}
	paths := slices.Concat(spec.InputPaths(), spec.Setup.Space().ResultFiles())
	command, current := spec.Args[:spec.BOINC.Skip], false
	for _, v := range app.Versions {
		for _, f := range v.Files {
			current = current || f.Main && slices.ContainsFunc(command, func(word string) bool { return path.Base(word) == f.File })
			if slices.ContainsFunc(paths, func(name string) bool { return strings.EqualFold(name, f.OpenName) }) {
				return protocol.Refuse(protocol.CodeInvalid, "%s is a signed file of %s, so it can be neither an input nor a result", f.OpenName, app.Name)
			}
		}
	}
	if !current { // the sample would compare the volunteers' results with those of another program
		return protocol.Refuse(protocol.CodeInvalid, "command: %.200s is not one of the signed versions of %s; sign it, or remove its directory under apps and import the job again", strings.Join(command, " "), app.Name)
	}
	return nil
}
