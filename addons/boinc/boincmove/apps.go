package boincmove

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/addons/boinc/formats"
)

// readApps reads the versions that the old server gave to all its clients, with the signatures that it sent.
func (m *Move) readApps(ctx context.Context, dir string, d *database) (err error) {
	inside := func(xml, tag string) string {
		_, rest, _ := strings.Cut(xml, "<"+tag+">")
		text, _, _ := strings.Cut(rest, "<")
		return strings.TrimSpace(text)
	}
	type file struct{ app, version, name string }
	signatures := map[file]formats.Signature{}
	for _, row := range d.versions {
		v := formats.AppVersion{Platform: formats.Platform(d.platforms[row.platform]), Number: row.number, Class: row.class}
		for _, info := range strings.Split(row.xml, "<file_info>")[1:] {
			signatures[file{d.apps[row.app], v.Label(), inside(info, "name")}] = formats.Signature(inside(info, "file_signature"))
		}
	}
	m.Applications, m.LeftVersions, err = boincimport.ReadApps(ctx, dir, "", func(app string, v *formats.AppVersion) error {
		for i := range v.Files {
			f := &v.Files[i]
			if f.Signature = signatures[file{app, v.Label(), f.File}]; f.Signature == "" {
				return fmt.Errorf("it is deprecated, in beta or unreleased, since the database has no such current version with %s", f.File)
			}
			if err := formats.PublicKey(m.origin.CodeKey).Verify(f.MD5, f.Signature); err != nil {
				return fmt.Errorf("%s: %w", f.File, err)
			}
		}
		return nil
	})
	return err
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
