package boincimport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// Candidate is a version that ReadApps is to read. Until then, it has only its number, platform and plan class.
type Candidate struct {
	App string
	formats.AppVersion
	Refusal error // why it must stay behind, if that is already known
}

// Newest returns the highest version of each application, platform and plan class in a BOINC project's directory.
func Newest(dir string) (all []Candidate) {
	for _, name := range folders(filepath.Join(dir, "apps")) {
		seen := map[string]bool{}
		for _, number := range newestFirst(filepath.Join(dir, "apps", name)) {
			for _, kind := range folders(filepath.Join(dir, "apps", name, number)) {
				platform, class, _ := strings.Cut(kind, "__")
				if !seen[kind] {
					all = append(all, Candidate{App: name, AppVersion: formats.AppVersion{Platform: formats.Platform(platform), Number: versionNumber(number), Class: class}})
				}
				seen[kind] = true
			}
		}
	}
	return all
}

// ReadApps reads versions from a BOINC project's directory, for a project of a cluster, and returns why it left some behind.
// It never takes another version instead. The candidates must be grouped by application. accept may add signatures to the
// one with that index, or refuse it.
func ReadApps(ctx context.Context, dir, owner string, candidates []Candidate, accept func(int, *formats.AppVersion) error) (apps []formats.App, left []string, _ error) {
	specs, err := readPlanClasses(ctx, dir)
	if err != nil {
		return nil, nil, err
	}
	titles, _ := readXML(ctx, filepath.Join(dir, "project.xml"), "boinc") // an application needs no title
	for i, c := range candidates {
		err := c.read(ctx, dir, specs)
		if err == nil {
			err = accept(i, &c.AppVersion)
		}
		if err != nil {
			left = append(left, fmt.Sprintf("%s %s: %v", c.App, c.Label(), err))
			continue
		}
		if len(apps) == 0 || apps[len(apps)-1].Name != c.App {
			apps = append(apps, formats.App{Project: owner, Name: c.App})
		}
		app := &apps[len(apps)-1]
		app.Versions = append(app.Versions, c.AppVersion)
		for _, e := range titles.all("app") {
			if e.text("name") == c.App {
				app.Title = e.text("user_friendly_name")
			}
		}
	}
	return apps, left, ctx.Err()
}

func (c *Candidate) read(ctx context.Context, dir string, specs *element) error {
	if c.Refusal != nil {
		return c.Refusal
	}
	p, kind := newProject(Source{Dir: dir}), strings.TrimSuffix(string(c.Platform)+"__"+c.Class, "__")
	for _, number := range folders(filepath.Join(dir, "apps", c.App)) {
		p.version, p.class = filepath.Join(dir, "apps", c.App, number, kind), classOf(c.Class, specs)
		if versionNumber(number) == c.Number && fsutil.IsDir(p.version) {
			return p.describe(ctx, &c.AppVersion)
		}
	}
	return errors.New("its directory under apps is missing; copy it from the old server")
}

func newestFirst(app string) []string {
	versions := folders(app)
	slices.SortFunc(versions, func(a, b string) int { return cmp.Compare(versionNumber(b), versionNumber(a)) })
	return versions
}

var apiVersion = lazyregexp.New(`API_VERSION_([0-9.]{1,20})`)

// describe completes a version from its folder.
func (p *project) describe(ctx context.Context, v *formats.AppVersion) error {
	if err := cmp.Or(p.class.refusal, p.readVersion(ctx)); err != nil {
		return err
	}
	switch {
	case v.Platform == formats.Anonymous:
		return errors.New("anonymous platforms are not supported")
	case p.files["vbox_job.xml"] != "" || strings.Contains(p.files[p.main], "vboxwrapper"):
		return errVirtualMachine
	case p.listing.has("file_prefix") || p.listing.has("needs_network"):
		return errors.New("file_prefix and needs_network in version.xml are not supported")
	}
	v.Needs = p.class.Needs
	v.Inexact = v.GPU != "" || p.listing.has("inexact")
	for _, name := range slices.Sorted(maps.Keys(p.files)) {
		f, err := formats.Measure(p.files[name])
		if err != nil {
			return err
		}
		v.Files = append(v.Files, formats.AppFile{Signed: f, OpenName: name, Main: name == p.main, Copy: p.copied[name]})
	}
	if err := v.Check(); err != nil {
		return err
	}
	program, err := fsutil.ReadSmall(ctx, p.files[p.main], maxProgram)
	if err != nil {
		return err
	}
	if found := apiVersion.FindStringSubmatch(string(program)); found != nil {
		v.API = found[1]
	}
	if v.Wrapper = bytes.Contains(program, []byte("job_desc")); v.Wrapper {
		return p.checkWrapper(ctx)
	}
	return nil
}

// checkWrapper makes sure that BOINC's wrapper starts only signed files.
func (p *project) checkWrapper(ctx context.Context) error {
	if p.files["job.xml"] == "" {
		return errors.New("its wrapper would take job.xml from each job; make job.xml a file of the version, so that it is signed")
	}
	job, err := readXML(ctx, p.files["job.xml"], "job_desc")
	signed := func(name string) bool {
		return p.files[path.Clean(name)] != "" || p.owns(filepath.Join(p.version, strings.TrimPrefix(name, "$PROJECT_DIR/")))
	}
	zips := job.first("unzip_input").all("zipfilename")
	for _, zip := range zips {
		if name := strings.TrimSpace(string(zip.content)); !signed(name) {
			return fmt.Errorf("job.xml unpacks %q, which is not a file of the version, and so could replace its signed programs", name)
		}
	}
	for _, step := range job.all("task") {
		if name := step.text("application"); !signed(name) && len(zips) == 0 { // or it may be in one of them
			return fmt.Errorf("job.xml runs %q, which is not a file of the version, and so is not signed", name)
		}
	}
	return err
}

// planClass says how a version uses a machine.
type planClass struct {
	formats.Needs
	name    string
	refusal error // why BOINC clients cannot get such a version
}

var errVirtualMachine = errors.New("virtual machines, Docker and WSL are not supported")

// plainElements are the elements of a plan class that formats.Needs covers, and those that only tune estimates.
var plainElements = strings.Fields(`name gpu_type cuda cal opencl cpu_feature avg_ncpus min_ncpus max_threads nthreads_cmdline is64bit ngpus
	cpu_frac projected_flops_scale gpu_peak_flops_scale gpu_ram_used_mb gpu_utilization_tag mem_usage_base_mb mem_usage_per_cpu_mb`)

func readPlanClasses(ctx context.Context, dir string) (*element, error) {
	specs, err := readXML(ctx, filepath.Join(dir, "plan_class_spec.xml"), "plan_classes")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return specs, err
}

// classOf looks a plan class up in plan_class_spec.xml, or else among those that are built into BOINC.
func classOf(name string, specs *element) planClass {
	c, has := planClass{name: name}, func(word string) bool { return strings.Contains(name, word) }
	all := specs.all("plan_class")
	switch i := slices.IndexFunc(all, func(spec *element) bool { return spec.text("name") == name }); {
	case name == "":
	case i >= 0:
		c.read(all[i])
	case has("mt"):
		c.Cores, c.Threads = 2, true
	case has("opencl") || has("cuda") || has("ati"):
		c.GPU = vendorIn(name)
	case has("sse3"):
		c.Features = []string{"pni"}
	}
	switch {
	case has("vbox") || has("docker") || has("wsl"):
		c.refusal = errVirtualMachine
	case name != "" && c.Cores == 0 && c.GPU == "" && c.Features == nil:
		c.refusal = fmt.Errorf("the plan class %s is unknown; describe it in plan_class_spec.xml", name)
	}
	return c
}

func (c *planClass) read(spec *element) {
	cores := max(spec.number("avg_ncpus"), spec.number("min_ncpus"), min(spec.number("max_threads"), 2))
	c.GPU, c.Threads = cmp.Or(vendorIn(spec.text("gpu_type")), spec.text("gpu_type")), spec.has("nthreads_cmdline")
	if c.GPU == "" || cores >= 1 {
		c.Cores = int(min(max(1, math.Ceil(cores)), task.MaxCores))
	}
	var unknown []string
	for _, e := range spec.children {
		if e.name == "cpu_feature" {
			c.Features = append(c.Features, strings.ToLower(strings.TrimSpace(string(e.content))))
		} else if !slices.Contains(plainElements, e.name) || spec.number("ngpus") > 1 && e.name == "ngpus" {
			addOnce(&unknown, "<%s>", e.name)
		}
	}
	if len(unknown) > 0 {
		c.refusal = fmt.Errorf("BOINC's plan-class language is not supported; if the program can do without %s, remove that from plan_class_spec.xml", strings.Join(unknown, " and "))
	}
}

// vendorIn returns the name by which clients know the GPU vendor that some text mentions, or "".
func vendorIn(text string) string {
	for _, known := range [][2]string{{"nvidia", "NVIDIA"}, {"cuda", "NVIDIA"}, {"intel", "intel_gpu"}, {"apple", "apple_gpu"}, {"amd", "ATI"}, {"ati", "ATI"}} {
		if strings.Contains(strings.ToLower(text), known[0]) {
			return known[1]
		}
	}
	return ""
}
