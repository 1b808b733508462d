package boincmove_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/lab/boinctest"
)

func TestExactlyTheOldServersVersionsMove(t *testing.T) {
	const (
		newest = "1.01/windows_x86_64/"
		app    = "(1,'orbit',0,0,0,0,0)" // deprecated, beta, min_version, homogeneous_redundancy, non_cpu_intensive
		last   = ",0,0,0,0);\n-- Dump"   // of version 1.01: deprecated, beta, min_core_version, max_core_version
		whole  = "1.01 with 13 files"
	)
	programs := map[string][]byte{
		"1.00/windows_x86_64/old.exe": []byte("old"), newest + "new.exe": []byte("new"),
		newest + "version.xml": []byte("<version><file><physical_name>new.exe</physical_name><main_program/></file></version>"),
	}
	for i := range 12 {
		programs[fmt.Sprintf("%s%d.dll", newest, i)] = []byte{byte(i)}
	}
	dir := write(t, &boinctest.Project{Users: []boinctest.User{{ID: 1, Name: "Ada"}}, Programs: programs})
	b, err := os.ReadFile(filepath.Join(dir, "dump.sql"))
	if err != nil {
		t.Fatal(err)
	}
	dump := string(b)
	check := func(dump, moves, says string) {
		t.Helper()
		m, err := read(t, dir, []byte(dump))
		if err != nil {
			t.Fatal(err)
		}
		moved := ""
		if len(m.Applications) > 0 {
			list, err := formats.DecodeList(m.AddApps(nil, "orbits").List())
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range list.Apps[0].Versions {
				moved += fmt.Sprintf("%s with %d files", v.Label()[:4], len(v.Files))
				if v.Inexact {
					moved += ", inexact"
				}
			}
		}
		if said := fmt.Sprint(m.LeftVersions, m.Left); moved != moves || !strings.Contains(said, says) {
			t.Errorf("moved %q, and said %s; want %q and %q", moved, said, moves, says)
		}
	}
	check(dump, whole, "[] ")
	check(regexp.MustCompile(`'<file_info>[^']*'`).ReplaceAllStringFunc(dump, func(doc string) string {
		return fmt.Sprintf("0x%X", strings.ReplaceAll(strings.Trim(doc, "'"), `\n`, "\n"))
	}), whole, "[] ")
	for _, c := range []struct{ from, to, moves, says string }{
		{last, ",1,0,0,0);\n-- Dump", "1.00 with 1 files", "1.01 windows_x86_64: the old server does not send it"},
		{last, ",0,1,0,0);\n-- Dump", "", "1.01 windows_x86_64: the old server sends it only to beta testers"},
		{last, ",0,0,612,0);\n-- Dump", whole, "[] "},
		{last, ",0,0,714,0);\n-- Dump", "", "min_core_version"},
		{last, ",0,0,71400,0);\n-- Dump", "", "min_core_version"},
		{last, ",0,0,0,80000);\n-- Dump", "", "max_core_version"},
		{app, "(1,'orbit',1,0,0,0,0)", "", "deprecated"},
		{app, "(1,'orbit',0,1,0,0,0)", "", "beta"},
		{app, "(1,'orbit',0,0,101,0,0)", whole, "[] "},
		{app, "(1,'orbit',0,0,102,0,0)", "", "min_version"},
		{app, "(1,'orbit',0,0,0,2,0)", whole + ", inexact", "homogeneous_redundancy"},
		{app, "(1,'orbit',0,0,0,0,1)", whole, "non_cpu_intensive"},
		{"'windows_x86_64',0)", "'windows_x86_64',1)", "", "deprecated"},
		{",101,''", ",102,''", "", "1.02 windows_x86_64: its directory under apps is missing"},
	} {
		check(strings.Replace(dump, c.from, c.to, 1), c.moves, c.says)
	}

	library := filepath.Join(dir, "apps", "orbit", newest, "0.dll")
	if err := os.WriteFile(library, []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	check(dump, "", formats.ErrSignature.Error())
	if err := os.Remove(library); err != nil {
		t.Fatal(err)
	}
	check(dump, "", `lacks "0.dll"`)
}
