// Package boincimport turns an application of a BOINC project into a job file and an image. It reads the newest version
// for Linux, its templates, and the lines that create_work would read. The application runs unchanged, under a launcher
// that plays BOINC's client inside the sandbox.
//
// The package reports everything that it does not carry over. It never runs a program, changes nothing in the project, and
// starts no goroutine.
package boincimport

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// Source says what to import. All but Dir may be empty.
type Source struct {
	Dir            string // a project's folder, or one that has an application's files and templates
	App            string // where the project has several
	InputTemplate  string
	OutputTemplate string
	Jobs           string // a file with lines for create_work --stdin; without it there is one job
	Cores          int    // for each task; 0 means what the plan class needs
	ForBOINC       bool   // BOINC clients are to compute the tasks too
}

// project is what the files say.
type project struct {
	Source
	version  string            // the folder with the application's files
	files    map[string]string // their paths, by the names under which a program opens them
	copied   map[string]bool   // the names that have <copy_file/>
	staged   map[string]string // the paths of the files under download, by name
	listing  *element          // version.xml; nil without one
	class    planClass
	main     string   // the name of the program that BOINC starts
	unlisted bool     // nothing says which files of a loose folder are the application's
	wrapper  *element // job.xml; nil without one
	input    *element
	workunit *element // the input template's <workunit>
	output   *element
	jobs     []job
}

// job is a workunit.
type job struct {
	name        string
	commandLine string
	files       []string // for the places of the input template that name no file themselves
}

func newProject(from Source) *project {
	return &project{Source: from, files: map[string]string{}, copied: map[string]bool{}, staged: map[string]string{}}
}

func read(ctx context.Context, from Source) (p *project, err error) {
	if _, err := os.ReadDir(from.Dir); err != nil {
		return nil, fmt.Errorf("%w; specify the directory of a BOINC project or of a single application", err)
	}
	p = newProject(from)
	staged, _ := fs.Glob(os.DirFS(p.Dir), "download/*/*") // the pattern is valid
	for _, file := range staged {
		p.staged[filepath.Base(file)] = filepath.Join(p.Dir, file)
	}
	if err := p.findVersion(ctx); err != nil {
		return nil, err
	}
	p.Cores = max(1, cmp.Or(p.Cores, p.class.Cores))
	if err := p.readVersion(ctx); err != nil {
		return nil, err
	}
	if path := p.files["job.xml"]; path != "" {
		if p.wrapper, err = readXML(ctx, path, "job_desc"); err != nil {
			return nil, err
		}
	}
	if p.input, err = p.template(ctx, "input", p.InputTemplate, "workunit", "_in", "_wu"); err != nil {
		return nil, err
	}
	if p.output, err = p.template(ctx, "output", p.OutputTemplate, "result", "_out", "_result"); err != nil {
		return nil, err
	}
	p.workunit = p.input.first("workunit")
	return p, p.readJobs(ctx)
}

// folders lists the folders in one; none where it cannot be read.
func folders(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if fsutil.IsDir(filepath.Join(dir, e.Name())) && e.Name()[0] != '.' {
			names = append(names, e.Name())
		}
	}
	return names
}

// findVersion looks for apps/APP/VERSION/PLATFORM. A plan class may follow the platform, and is the second choice,
// unless it has the threads that were asked for.
func (p *project) findVersion(ctx context.Context) error {
	apps := folders(filepath.Join(p.Dir, "apps"))
	switch {
	case len(apps) == 0:
		whole, err := filepath.Abs(p.Dir)
		p.version, p.App = p.Dir, cmp.Or(p.App, filepath.Base(whole))
		return err
	case p.App == "" && len(apps) == 1:
		p.App = apps[0]
	case !slices.Contains(apps, p.App):
		return fmt.Errorf("%s contains the applications %s; give one of those names with --app", p.Dir, strings.Join(apps, ", "))
	}
	specs, err := readPlanClasses(ctx, p.Dir)
	if err != nil {
		return err
	}
	dir := filepath.Join(p.Dir, "apps", p.App)
	for _, v := range newestFirst(dir) {
		for _, arch := range []string{"amd64", "arm64"} {
			linux := string(formats.PlatformOf(task.Platform{OS: "linux", Arch: arch}))
			for _, platform := range folders(filepath.Join(dir, v)) { // sorted, so the plain one comes first
				name, suffix, _ := strings.Cut(platform, "__")
				if class := classOf(suffix, specs); name == linux && (p.version == "" || p.Cores > 1 && class.Cores > 1 && p.class.Cores <= 1) {
					p.version, p.class = filepath.Join(dir, v, platform), class
				}
			}
			if p.version != "" {
				return nil
			}
		}
	}
	return Obstacles{fmt.Sprintf("%s has no version for 64-bit Linux. Build the program for Linux, or for WebAssembly (docs/use/porting.md).", dir)}
}

// versionNumber is BOINC's: 1.10 comes after 1.9.
func versionNumber(folder string) int {
	major, minor, dotted := strings.Cut(folder, ".")
	a, _ := strconv.Atoi(major)
	if b, _ := strconv.Atoi(minor); dotted {
		return 100*a + b
	}
	return a
}

// readVersion lists the application's files. Those that version.xml does not name belong to it too, but only in a
// project: a loose folder also holds templates and inputs.
func (p *project) readVersion(ctx context.Context) error {
	entries, err := os.ReadDir(p.version)
	if err != nil {
		return err
	}
	listed := map[string]*element{}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "version.xml" }) {
		if p.listing, err = readXML(ctx, filepath.Join(p.version, "version.xml"), "version"); err != nil {
			return err
		}
		for _, f := range p.listing.all("file") {
			physical := filepath.Base(f.text("physical_name"))
			name := cmp.Or(f.text("logical_name"), physical)
			listed[physical], p.files[name], p.copied[name] = f, filepath.Join(p.version, physical), f.has("copy_file")
			if f.has("main_program") {
				p.main = name
			}
		}
	}
	for _, e := range entries {
		name := e.Name()
		if listed[name] != nil || e.IsDir() || name == "version.xml" || name[0] == '.' || strings.HasSuffix(name, ".sig") {
			continue
		}
		isWrapper := strings.Contains(name, "wrapper") && archOf(filepath.Join(p.version, name)) != ""
		if isWrapper {
			p.main = cmp.Or(p.main, name)
		}
		if p.version != p.Dir || isWrapper || name == "job.xml" || name == "vbox_job.xml" {
			p.files[name] = filepath.Join(p.version, name)
		}
	}
	delete(p.files, "graphics_app")
	p.unlisted = p.version == p.Dir && len(listed) == 0
	if p.main == "" && len(p.files) == 1 && p.files["job.xml"] == "" {
		for p.main = range p.files {
		}
	}
	return nil
}

// template reads the file that was named, or else the one that is called after the application, or the only one.
func (p *project) template(ctx context.Context, kind, path, needs string, endings ...string) (*element, error) {
	var found []string
	for _, dir := range []string{filepath.Join(p.Dir, "templates"), p.Dir} {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			for _, ending := range endings {
				if app, ok := strings.CutSuffix(strings.TrimSuffix(e.Name(), ".xml"), ending); ok && app == p.App {
					path = cmp.Or(path, filepath.Join(dir, e.Name()))
				} else if ok {
					found = append(found, filepath.Join(dir, e.Name()))
				}
			}
		}
	}
	if path == "" && len(found) == 1 && len(folders(filepath.Join(p.Dir, "apps"))) <= 1 {
		path = found[0]
	}
	if path == "" {
		return nil, fmt.Errorf("%s has no templates/%s%s; specify the %s template with --%s-template", p.Dir, p.App, endings[0], kind, kind)
	}
	t, err := readXML(ctx, path, kind+"_template")
	if err == nil && t.first(needs) == nil {
		err = fmt.Errorf("%s is not an %s template: it has no <%s>", path, kind, needs)
	}
	return t, err
}

func (p *project) readJobs(ctx context.Context) error {
	if p.Jobs == "" {
		p.jobs = []job{{name: p.App}}
		return nil
	}
	text, err := readText(ctx, p.Jobs, task.MaxTableBytes)
	if err != nil {
		return fmt.Errorf("job list: %w", err)
	}
	if p.jobs, err = parseJobs(string(text)); err != nil {
		return fmt.Errorf("%s: %w", p.Jobs, err)
	}
	return nil
}

// parseJobs reads the lines of create_work --stdin.
func parseJobs(text string) (jobs []job, err error) {
	for i, line := range strings.Split(text, "\n") {
		rest := words(line)
		if len(rest) == 0 || strings.HasPrefix(rest[0], "#") {
			continue
		}
		j := job{name: "line-" + strconv.Itoa(i+1)}
		for ; len(rest) > 0; rest = rest[1:] {
			flag := strings.TrimLeft(rest[0], "-")
			switch {
			case flag == rest[0]:
				j.files = append(j.files, flag)
				continue
			case flag != "command_line" && flag != "wu_name" && flag != "priority":
				return nil, fmt.Errorf("line %d: cannot import %.40s; only --command_line, --wu_name, --priority and file names are supported", i+1, rest[0])
			case len(rest) == 1:
				return nil, fmt.Errorf("line %d: %s has no value", i+1, rest[0])
			case flag == "command_line":
				j.commandLine = strings.TrimSpace(j.commandLine + " " + rest[1])
			case flag == "wu_name":
				j.name = rest[1]
			}
			rest = rest[1:]
		}
		jobs = append(jobs, j)
		if len(jobs) > task.MaxRows {
			return nil, fmt.Errorf("more than %d jobs; import them in batches", task.MaxRows)
		}
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no jobs found; write one line per job, in the format of create_work --stdin")
	}
	return jobs, nil
}

// locate finds an input by its physical name: in the project's folder, beside the jobs, or staged under download.
func (p *project) locate(name string) string {
	for _, dir := range []string{p.Dir, filepath.Dir(cmp.Or(p.Jobs, filepath.Join(p.Dir, "jobs"))), filepath.Join(p.Dir, "download")} {
		if isFile(filepath.Join(dir, name)) {
			return filepath.Join(dir, name)
		}
	}
	return p.staged[name]
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
