package layers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

const maxActivation = 256 << 10 // bytes in all of a package's activation files

// optionalScripts lists packages whose activation and post-link scripts do nothing that a task needs: they register
// desktop components, look for Java, adjust interactive shells, or print advice.
var optionalScripts = []string{"which", "r-base", "dbus", "gdk-pixbuf", "librsvg", "gtk2", "gtk3", "adwaita-icon-theme", "hicolor-icon-theme", "openmpi", "ucx"}

// variables is a set of environment variables.
type variables map[string]string

// with returns a copy, to which it has applied assignments of the form NAME=value.
func (v variables) with(assignments []string) variables {
	v = maps.Clone(v)
	for _, a := range assignments {
		name, value, _ := strings.Cut(a, "=")
		v[name] = value
	}
	return v
}

func (v variables) list() (assignments []string) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		assignments = append(assignments, name+"="+v[name])
	}
	return assignments
}

func isActivation(name string) bool {
	dir, ext := path.Dir(name), path.Ext(name)
	return dir == prefix+"/etc/conda/activate.d" && ext == ".sh" || dir == prefix+"/etc/conda/env_vars.d" && ext == ".json"
}

// activate returns the variables that "conda activate" would set, and a note for each script that had to be skipped.
func activate(ctx context.Context, members []*member, files listing) (env variables, notes []string, err error) {
	owners, links := map[string]*member{}, symlinks{}
	for _, m := range members {
		maps.Copy(links, m.files.Links)
		for name := range m.files.Activation {
			owners[name] = m
		}
	}
	jsonFirst := func(a, b string) int { return strings.Compare(path.Ext(a)+a, path.Ext(b)+b) }
	env = variables{}.with(systemVariables)
	for _, name := range slices.SortedFunc(maps.Keys(owners), jsonFirst) {
		m := owners[name]
		changed, err := evaluate(ctx, name, m.files.Activation[name], env, &shell{files: files, links: links})
		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case errors.Is(err, context.DeadlineExceeded): // skipping the script would make the image depend on timing
			return nil, nil, fmt.Errorf("the activation script of %s did not finish; try again, or remove the package", m.Name)
		case err == nil:
			maps.Copy(env, changed)
		case !slices.Contains(optionalScripts, m.Name):
			notes = append(notes, fmt.Sprintf("The activation script of %s was skipped (%v). If tasks need it, start them from a shell script that first runs: source /%s", m.Name, err, name))
		}
	}
	maps.DeleteFunc(env, func(name, _ string) bool { return strings.Contains(name, "CONDA_BACKUP") }) // only for deactivation
	return env, notes, nil
}

// evaluate returns the variables that an activation file sets.
func evaluate(ctx context.Context, name, text string, env variables, sh *shell) (set variables, err error) {
	if path.Ext(name) == ".json" {
		err = json.Unmarshal([]byte(text), &set)
		return set, err
	}
	return sh.source(ctx, "/"+name, text, env)
}

// postLinkNotes names the packages that expect a script to finish their installation. Such scripts need Linux, and
// often the network, so their results would not be reproducible.
func postLinkNotes(members []*member) (notes []string) {
	for _, m := range members {
		if m.files.Listing[bin+"/."+m.Name+"-post-link.sh"] != 0 && !slices.Contains(optionalScripts, m.Name) {
			notes = append(notes, fmt.Sprintf("The package %s has a post-link script, which Sheaf does not run. If tasks need files that it downloads or generates, add them to the job's inputs.", m.Name))
		}
	}
	return notes
}
