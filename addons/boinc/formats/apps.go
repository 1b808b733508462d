package formats

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Cobblestone is the operations that earn one unit of BOINC's credit: a day at 10⁹ operations a second earns 200.
const Cobblestone = 86_400 * 1e9 / 200

// App is one of a project's own applications. BOINC clients run it outside Sheaf's sandbox.
type App struct {
	Project  string       `json:"project"`
	Name     string       `json:"name"`
	Title    string       `json:"title,omitempty"`
	Versions []AppVersion `json:"versions"`
}

// AppVersion is an App's program for one kind of machine.
type AppVersion struct {
	Platform Platform  `json:"platform"`
	Number   int       `json:"number"`
	Class    string    `json:"class,omitempty"` // the name of its plan class
	API      string    `json:"api,omitempty"`   // the version of BOINC's library that it is linked with
	Wrapper  bool      `json:"wrapper,omitempty"`
	Files    []AppFile `json:"files"`
	Needs
}

// Needs is how a version uses a machine.
type Needs struct {
	Cores    int      `json:"cores,omitempty"`    // 0 means one, or a small part of one beside a GPU
	Threads  bool     `json:"threads,omitempty"`  // its command line ends with --nthreads and Cores
	GPU      string   `json:"gpu,omitempty"`      // the vendor, as clients name it
	Features []string `json:"features,omitempty"` // of the CPU, in lower case
	Inexact  bool     `json:"inexact,omitempty"`  // its results may differ from run to run
}

// AppFile is a file of an AppVersion.
type AppFile struct {
	Signed
	OpenName string `json:"open_name"`
	Main     bool   `json:"main,omitempty"`
	Copy     bool   `json:"copy,omitempty"`
}

// Label returns a version's number, platform and plan class, which identify it within its App.
func (v *AppVersion) Label() string {
	return strings.TrimSpace(Version{Number: v.Number}.Label() + " " + string(v.Platform) + " " + v.Class)
}

// ID returns a short form of Label, which is never 0.
func (v *AppVersion) ID() uint32 {
	sum := task.Sum([]byte(v.Label()))
	return binary.BigEndian.Uint32(sum[:]) | 1
}

// FindApp returns a project's application, or nil. The receiver may be nil.
func (a *Application) FindApp(project, name string) *App {
	if a != nil {
		if i := slices.IndexFunc(a.Apps, func(app App) bool { return app.Project == project && app.Name == name }); i >= 0 {
			return &a.Apps[i]
		}
	}
	return nil
}

// Projects returns the projects that have applications, in order. The receiver may be nil.
func (a *Application) Projects() (names []string) {
	if a != nil {
		for _, app := range a.Apps {
			names = append(names, app.Project)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Platforms returns the platforms for which the list has any program, in order.
func (a *Application) Platforms() (all []Platform) {
	for _, v := range a.Versions {
		all = append(all, v.Platform)
	}
	for _, app := range a.Apps {
		for _, v := range app.Versions {
			all = append(all, v.Platform)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// SetApps replaces the applications of the projects to which apps belong.
func (a *Application) SetApps(apps []App) {
	a.Apps = append(slices.DeleteFunc(a.Apps, func(old App) bool {
		return slices.ContainsFunc(apps, func(app App) bool { return app.Project == old.Project })
	}), apps...)
	if len(a.Apps) > 0 {
		a.Format = appsFormat
	}
}

var (
	// Clients write these names into paths, and into their state file without escaping them.
	plainName   = lazyregexp.New(`^\w[\w.+=@-]{0,199}$`)
	logicalName = lazyregexp.New(`^[\w.+=@ /-]{1,200}$`)
)

// Check returns why clients could not use the version, if they could not. It does not check signatures.
func (v *AppVersion) Check() error {
	names, mains := slices.Concat(v.Features, []string{string(v.Platform), v.Class, v.API, v.GPU}), 0
	for _, f := range v.Files {
		if !plainName.MatchString(f.File) || !logicalName.MatchString(f.OpenName) || strings.Contains(f.File+" "+f.OpenName, "..") {
			return fmt.Errorf("the name of the file %.100q has characters that Sheaf does not pass on", f.File)
		}
		if f.File == ListName || strings.HasPrefix(f.File, AppName+"_") {
			return fmt.Errorf("the name %s is reserved", f.File)
		}
		if f.Main {
			mains++
		}
	}
	if i := slices.IndexFunc(names, func(name string) bool { return name != "" && !plainName.MatchString(name) }); i >= 0 {
		return fmt.Errorf("%.100q is not a valid name", names[i])
	}
	switch {
	case mains != 1:
		return errors.New("exactly one of its files must be the main program in version.xml")
	case v.Platform == "" || v.Number < 1 || v.Cores < 0 || v.Cores > task.MaxCores:
		return errors.New("its platform, number or cores are not valid")
	}
	return nil
}

func (a *Application) checkApps() error {
	if len(a.Apps) > protocol.MaxBOINCApps {
		return fmt.Errorf("it lists %d applications; the limit is %d", len(a.Apps), protocol.MaxBOINCApps)
	}
	seen := map[string]bool{} // all projects share the clients' names
	for _, app := range a.Apps {
		if !plainName.MatchString(app.Name) || strings.HasPrefix(app.Name, AppName) || seen[app.Name] {
			return fmt.Errorf("the application name %.100q is not valid, or is used twice", app.Name)
		}
		seen[app.Name] = true
		for _, v := range app.Versions {
			if err := v.Check(); err != nil {
				return fmt.Errorf("%s %.200s: %w", app.Name, v.Label(), err)
			}
		}
	}
	return checkNames(a.Files())
}

// checkNames returns an error if one name stands for two files. A client that has one of them would never get the other.
func checkNames(files []*Signed) error {
	digests := map[string]task.Digest{}
	for _, f := range files {
		if other, ok := digests[f.File]; ok && other != f.SHA256 {
			return fmt.Errorf("clients would get two different files called %s; give the newer one another name", f.File)
		}
		digests[f.File] = f.SHA256
	}
	return nil
}

// checkReplacesApps is the part of CheckReplaces that concerns projects' own applications.
func (a *Application) checkReplacesApps(old *Application) error {
	for _, project := range old.Projects() {
		if !slices.Contains(a.Projects(), project) {
			return fmt.Errorf("the programs of project %s are missing; sign them too, with --apps DIR --project %[1]s, or withdraw them with --start-over", project)
		}
	}
	for _, app := range a.Apps {
		was := old.FindApp(app.Project, app.Name)
		for _, v := range app.Versions {
			if was != nil && slices.ContainsFunc(was.Versions, func(w AppVersion) bool {
				return w.Label() == v.Label() && !slices.EqualFunc(w.Files, v.Files, func(f, g AppFile) bool { return f.File == g.File })
			}) {
				return fmt.Errorf("clients already have %s %s with other files; give it a higher number", app.Name, v.Label())
			}
		}
	}
	return checkNames(slices.Concat(old.Files(), a.Files()))
}
