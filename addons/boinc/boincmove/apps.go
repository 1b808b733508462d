package boincmove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/addons/boinc/formats"
)

// The choice of versions follows scan_tables in BOINC's sched/sched_shmem.cpp, and get_app_version in sched_version.cpp.

// readApps reads the versions that the old server gave to all its clients, with the signatures that it sent.
func (m *Move) readApps(ctx context.Context, dir string, site *boincimport.Site, d *database) (err error) {
	maps.DeleteFunc(d.versions, func(s slot, _ version) bool { return d.apps[s.app].name == "" || d.platforms[s.platform] == "" })
	slots := slices.SortedFunc(maps.Keys(d.versions), func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.app, b.app), cmp.Compare(a.platform, b.platform), cmp.Compare(a.class, b.class))
	})
	var candidates []boincimport.Candidate
	for _, s := range slots {
		c := boincimport.Candidate{App: d.apps[s.app].name, Refusal: d.versions[s].refusal(d.apps[s.app])}
		c.Platform, c.Number, c.Class = formats.Platform(d.platforms[s.platform]), d.versions[s].number, s.class
		candidates = append(candidates, c)
	}
	for _, c := range boincimport.Newest(dir) {
		if !slices.ContainsFunc(candidates, func(k boincimport.Candidate) bool { return k.App == c.App && k.Label() == c.Label() }) {
			c.Refusal = errors.New("the old server does not send it, because it is unreleased or superseded, or it, its application or its platform is deprecated")
			candidates = append(candidates, c)
		}
	}
	m.Applications, m.LeftVersions, err = boincimport.ReadApps(ctx, dir, "", candidates, func(i int, v *formats.AppVersion) error {
		if err := m.addSignatures(v, d.versions[slots[i]].xml); err != nil {
			return err
		}
		a := d.apps[slots[i].app]
		if a.homogeneous || site.Homogeneous {
			v.Inexact = true
			m.note(homogeneousVersions, 1)
		}
		if a.nonCPUIntensive || site.NonCPUIntensive {
			m.note(lightVersions, 1)
		}
		return nil
	})
	return err
}

// refusal returns why the highest version of an application cannot go to every client, or nil.
func (v version) refusal(of app) error {
	const oldestClient = 70000 // BOINC 7.0.0; a cluster serves no older client
	minClient := v.minClient
	if minClient < 10000 { // an older notation, which the scheduler still accepts
		minClient *= 100
	}
	switch {
	case v.number < of.minVersion:
		return errors.New("the old server does not send it, because it is below the application's min_version")
	case v.beta || of.beta:
		return errors.New("the old server sends it only to beta testers")
	case minClient > oldestClient || v.maxClient != 0:
		return errors.New("min_core_version and max_core_version are not supported; if every client can run it, set both to 0 in the database")
	}
	return nil
}

// addSignatures checks that a version has exactly the files in its xml_doc, and takes their signatures from there.
func (m *Move) addSignatures(v *formats.AppVersion, doc string) error {
	inside := func(xml, tag string) string {
		_, rest, _ := strings.Cut(xml, "<"+tag+">")
		text, _, _ := strings.Cut(rest, "<")
		return strings.TrimSpace(text)
	}
	signatures := map[string]formats.Signature{}
	for _, info := range strings.Split(doc, "<file_info>")[1:] {
		signatures[inside(info, "name")] = formats.Signature(inside(info, "file_signature"))
	}
	for i := range v.Files {
		f := &v.Files[i]
		if f.Signature = signatures[f.File]; f.Signature == "" {
			return fmt.Errorf("the database has no signature for %s; if the old server does not send that file, remove it", f.File)
		}
		if err := formats.PublicKey(m.origin.CodeKey).Verify(f.MD5, f.Signature); err != nil {
			return fmt.Errorf("%s: %w", f.File, err)
		}
	}
	for _, ref := range strings.Split(doc, "<file_ref>")[1:] {
		name := inside(ref, "file_name")
		if inside(ref, "open_name") != "graphics_app" && !slices.ContainsFunc(v.Files, func(f formats.AppFile) bool { return f.File == name }) {
			return fmt.Errorf("its directory lacks %.200q; copy that file from the old server", name)
		}
	}
	return nil
}

// AddApps returns a cluster's list, which may be nil, with the applications added for one of its projects.
func (m *Move) AddApps(served *formats.Application, project string) *formats.Application {
	for i := range m.Applications {
		m.Applications[i].Project = project
	}
	list := cmp.Or(served, &formats.Application{Key: formats.PublicKey(m.origin.CodeKey)})
	list.SetApps(m.Applications)
	return list
}
