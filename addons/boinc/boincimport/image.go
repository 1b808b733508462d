package boincimport

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"debug/elf"
	"embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// launchers play BOINC's client inside the sandbox. See launcher/launcher.c.
//
//go:embed launcher/*.bin
var launchers embed.FS

const (
	maxProgram  = 1 << 30 // bytes
	libraryPath = ":/usr/local/lib:/usr/lib/x86_64-linux-gnu:/lib/x86_64-linux-gnu:/usr/lib/aarch64-linux-gnu:/lib/aarch64-linux-gnu:/usr/lib64:/usr/lib"
)

// readPrograms checks the programs that will run, and finds their shared libraries.
func (m *Import) readPrograms(ctx context.Context) error {
	for _, file := range m.files {
		if !isFile(file) {
			return fmt.Errorf("the application's file %s is missing; put it there, or remove it from version.xml", file)
		}
	}
	content, err := fsutil.ReadSmall(ctx, m.Program, maxProgram)
	if err != nil {
		return err
	}
	m.arch, m.libraries = archOf(m.Program), map[string]string{}
	m.requireProgram(m.Program)
	m.linked = m.wrapper != nil || bytes.Contains(content, []byte("boinc_finish"))
	for _, step := range m.wrapper.all("task") {
		name := path.Clean(step.text("application"))
		if file := cmp.Or(m.files[name], filepath.Join(m.version, path.Base(name))); isFile(file) {
			if !m.owns(file) { // a loose folder without version.xml
				m.files[path.Base(name)] = file
			}
			m.requireProgram(file)
		} else if m.wrapper.first("unzip_input") == nil {
			m.refuse("job.xml runs %q, but the application has no such file. Add it to %s.", name, m.version)
		}
	}
	for _, file := range m.files {
		_ = m.addLibraries(file) // for plugins and helpers; most files are data, and some are never used
	}
	maps.DeleteFunc(m.libraries, func(_, file string) bool { return m.owns(file) })
	if len(m.libraries) > 0 {
		m.note("The image, which volunteers download, includes these libraries from this machine: %s.", strings.Join(slices.Sorted(maps.Keys(m.libraries)), ", "))
		if m.ForBOINC {
			m.note("BOINC clients get only the version's own files. Link the program statically, unless every volunteer has those libraries.")
		}
	}
	return nil
}

func (p *project) owns(file string) bool {
	return slices.Contains(slices.Collect(maps.Values(p.files)), file)
}

func (m *Import) requireProgram(file string) {
	if arch := archOf(file); arch == "" || arch != m.arch {
		m.refuse("%s is not an executable for the application's 64-bit Linux platform. If it is a script, it needs an interpreter. %s", file, useContainer)
	} else if err := m.addLibraries(file); err != nil {
		m.refuse("%v. Import on a Linux machine that has it, add it to the application's files, or link the program statically.", err)
	}
}

// archOf returns the architecture of an executable or library, or "" if the sandbox cannot run the file.
func archOf(file string) string {
	if !isFile(file) { // opening a pipe would block
		return ""
	}
	f, err := elf.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	return map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[f.Machine]
}

// addLibraries finds the loader and the libraries that a file needs, among the application's files or on this machine.
func (m *Import) addLibraries(file string) error {
	f, err := elf.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	names, err := f.ImportedLibraries()
	if section := f.Section(".interp"); section != nil {
		loader, _ := section.Data() // if it is damaged, no such file is found
		names = append(names, strings.TrimRight(string(loader), "\x00"))
	}
	for _, name := range names {
		base := path.Base(name)
		if m.libraries[base] != "" {
			continue
		}
		places := []string{m.files[name], filepath.Join(m.version, name)}
		for _, dir := range filepath.SplitList(os.Getenv("LD_LIBRARY_PATH") + libraryPath) {
			places = append(places, filepath.Join(cmp.Or(dir, m.version), base))
		}
		i := slices.IndexFunc(places, func(place string) bool { return archOf(place) == m.arch })
		if i < 0 {
			return fmt.Errorf("%s needs the library %.80q, which was not found", file, name)
		}
		m.libraries[base] = places[i]
		err = cmp.Or(err, m.addLibraries(places[i]))
	}
	return err
}

// writeImage writes an image as docker save would, but into a directory. /project has the application's files under
// their physical names. /slot has their logical names, and the sandbox mirrors it in each task's working directory.
func (m *Import) writeImage(dir string) error {
	const config = `{"os": "linux", "architecture": %q, "config": {"WorkingDir": "/slot", "Env": ["LD_LIBRARY_PATH=/project:."]}}`
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(dir, "layer.tar"))
	if err != nil {
		return err
	}
	return errors.Join(m.writeLayer(tar.NewWriter(f)), f.Close(),
		os.WriteFile(filepath.Join(dir, "config.json"), fmt.Appendf(nil, config, m.arch), 0o644),
		os.WriteFile(filepath.Join(dir, "manifest.json"), []byte(`[{"Config": "config.json", "Layers": ["layer.tar"]}]`), 0o644))
}

func (m *Import) writeLayer(w *tar.Writer) error {
	var errs []error
	// BOINC makes all of an application's files executable.
	add := func(name string, content []byte, err error) {
		errs = append(errs, err, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, _ = w.Write(content) // Close returns the error too
	}
	link := func(kind byte, name, target string) {
		errs = append(errs, w.WriteHeader(&tar.Header{Typeflag: kind, Name: name, Linkname: target}))
	}
	content, err := launchers.ReadFile("launcher/" + m.arch + ".bin")
	add("launcher", content, err)
	link(tar.TypeSymlink, "lib", "usr/lib")
	link(tar.TypeSymlink, "lib64", "usr/lib")
	for _, name := range slices.Sorted(maps.Keys(m.libraries)) {
		content, err = os.ReadFile(m.libraries[name])
		add("usr/lib/"+name, content, err)
	}
	for _, name := range slices.Sorted(maps.Keys(m.files)) {
		physical := "project/" + filepath.Base(m.files[name])
		content, err = fsutil.ReadRegular(m.files[name], task.MaxImage)
		add(physical, content, err)
		if m.copied[name] {
			link(tar.TypeLink, "slot/"+name, physical)
		} else {
			link(tar.TypeSymlink, "slot/"+name, "/"+physical)
		}
	}
	if zip := m.wrapper.first("zip_output").text("zipfilename"); zip != "" {
		add("slot/"+zip, nil, nil) // the wrapper leaves an existing archive alone
	}
	return errors.Join(append(errs, w.Close())...)
}
