package requirements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// lockedVersions reads the first of the lock files that exists. uv, Poetry and PDM list packages in the same way.
func (r *reader) lockedVersions(ctx context.Context, paths ...string) error {
	first := slices.IndexFunc(paths, fsutil.Exists)
	if first < 0 {
		return nil
	}
	var file struct {
		Package []struct {
			Name, Version, URL, Path string
			Source, Sdist            table
			Wheels, Files            []table
		}
		Metadata struct{ Files map[string][]table } // before Poetry 1.3
	}
	err := readTOML(ctx, paths[first], &file)
	r.Locked, r.Checksums, r.LockedFile = map[string][]string{}, map[string][]string{}, filepath.Base(paths[first])
	for _, p := range file.Package {
		name := Normalize(p.Name)
		_, commit, _ := strings.Cut(p.Source.text("git"), "#")
		r.pinCommit(name, cmp.Or(commit, p.Source.text("resolved_reference")))
		key := name + "==" + p.Version
		if byVersion.MatchString(key) {
			r.Locked[name] = append(r.Locked[name], withoutVariant(p.Version))
		}
		if cmp.Or(p.URL, p.Path, p.Source.text("url"), p.Source.text("path")) != "" && p.Source.text("type") != "legacy" {
			key = name
		}
		for _, f := range slices.Concat(p.Wheels, p.Files, file.Metadata.Files[p.Name], []table{p.Sdist}) {
			if sum := f.text("hash"); sum != "" {
				r.Checksums[key] = append(r.Checksums[key], strings.ToLower(sum))
			}
		}
	}
	return err
}

// GitSource captures the repository, the revision and the fragment of a URL like git+https://host/path@v1#egg=name.
var GitSource = lazyregexp.New(`^git\+((?:https?|ssh|git|file)://[^/]*/[^@#]+)(?:@(\w[^#]*))?(#.*)?$`)

func (r *reader) pinCommit(name, commit string) {
	for i, q := range r.Pip {
		if m := GitSource.FindStringSubmatch(q.Source); m != nil && q.Name == name && commit != "" {
			r.Pip[i].Source = "git+" + m[1] + "@" + commit + m[3]
		}
	}
}

// Pylock is a pylock.toml, as in PEP 751. Users give them to Sheaf, and uv answers with them.
type Pylock struct {
	Version  string   `toml:"lock-version"`
	Python   string   `toml:"requires-python"`
	Groups   []string `toml:"default-groups"`
	Packages []Package
}

// Package is an entry of a pylock.toml.
type Package struct {
	Name, Version, Marker          string
	Wheels                         []File
	Sdist, Archive, Directory, VCS *File
}

// Files returns the package's wheels and its source archive.
func (p Package) Files() []File {
	if p.Sdist == nil {
		return p.Wheels
	}
	return slices.Concat(p.Wheels, []File{*p.Sdist})
}

// Direct returns the archive, directory or repository of a package that is not from an index, or else nil.
func (p Package) Direct() *File { return cmp.Or(p.Archive, p.Directory, p.VCS) }

// File is an archive, a directory or a repository in a pylock.toml.
type File struct {
	URL, Path, Subdirectory string
	Commit                  string `toml:"commit-id"`
	Size                    int64
	Hashes                  map[string]string
}

// Name returns the archive's base name.
func (f File) Name() string { return index.FileName(cmp.Or(f.URL, f.Path)) }

// Source returns the file's address in pip's syntax. A relative path starts at dir.
func (f File) Source(dir string) string {
	source := index.Locate(dir, cmp.Or(f.Path, f.URL))
	if f.Commit != "" {
		source = "git+" + cmp.Or(f.URL, index.ToURL(source)) + "@" + f.Commit
	}
	switch {
	case f.Subdirectory == "":
		return source
	case fsutil.IsDir(source):
		return filepath.Join(source, f.Subdirectory)
	}
	return source + "#subdirectory=" + f.Subdirectory
}

// Checksums returns the file's strongest checksum that Sheaf can compute, or else any, which then matches no file.
func (f File) Checksums() []string {
	for _, algorithm := range slices.Concat([]string{"sha256", "sha512", "sha384", "sha224", "sha1", "md5"}, slices.Sorted(maps.Keys(f.Hashes))) {
		if digest := f.Hashes[algorithm]; digest != "" {
			return []string{algorithm + ":" + strings.ToLower(digest)}
		}
	}
	return nil
}

// pylock requires each package of a pylock.toml in its version, from the files that it lists.
func (r *reader) pylock(ctx context.Context, text string) error {
	var file Pylock
	err := decodeTOML(text, &file)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(file.Version, "1.") {
		return fmt.Errorf("its lock-version is %s, but Sheaf reads only version 1; export it as a requirements.txt", quote(file.Version))
	}
	dir := filepath.Dir(r.Path)
	r.Indexes.NoDeps, r.Hashed = true, true
	for _, p := range file.Packages {
		q, invalid := parseRequirement(dir, strings.TrimSuffix(p.Name+"=="+p.Version, "==")+";"+inGroups(p.Marker, file.Groups))
		for _, f := range p.Files() {
			r.Archives = append(r.Archives, strings.TrimSuffix(f.Source(dir)+"#sha256="+f.Hashes["sha256"], "#sha256="))
			q.Hashes = append(q.Hashes, f.Checksums()...)
		}
		if f := p.Direct(); f != nil {
			q.Specifier, q.Source, q.Hashes = "", f.Source(dir), f.Checksums()
		} else if len(p.Files()) == 0 {
			continue // none of its files suits the platforms that the lock was made for
		}
		err = errors.Join(err, invalid, r.add(ctx, q, &r.Pip))
	}
	return errors.Join(err, r.requirePython(file.Python))
}

// groupMarker matches the conditions that only lock files may have.
var groupMarker = lazyregexp.New(`['"]([\w.-]+)['"]\s+(not\s+)?in\s+(dependency_groups|extras)\b`)

// inGroups replaces a marker's conditions on groups and extras with ones that are always true or false. As in pip and
// uv, only the default groups are installed.
func inGroups(marker string, groups []string) string {
	return groupMarker.ReplaceAllStringFunc(marker, func(condition string) string {
		m := groupMarker.FindStringSubmatch(condition)
		if chosen := m[3] == "dependency_groups" && slices.Contains(groups, m[1]); chosen == (m[2] == "") {
			return "sys_platform == 'linux'"
		}
		return "sys_platform != 'linux'"
	})
}
