package boincimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

const version = "apps/Fold_It/1.10/x86_64-pc-linux-gnu/"

// files are a project's, by path. An empty one is left out.
type files map[string]string

func wrapper(inside string) string {
	return "<job_desc><task><application>worker</application>" + inside + "</task></job_desc>"
}

const usual = "<command_line>--in=boinc_resolve(in) -o out</command_line><append_cmdline_args/>"

func someProject() files {
	return files{
		"apps/Fold_It/1.9/x86_64-pc-linux-gnu/old": "old",
		version + "version.xml": `<version><file><physical_name>wrapper_26018</physical_name><main_program/></file>
			<file><physical_name>worker_1.10</physical_name><logical_name>worker</logical_name></file>
			<file><physical_name>job_1.10.xml</physical_name><logical_name>job.xml</logical_name></file></version>`,
		version + "wrapper_26018":   "boinc_lockfile",
		version + "worker_1.10":     string(greeter.Hello(task.MeterLinuxAMD64)),
		version + "worker_1.10.sig": "signature",
		version + "job_1.10.xml":    wrapper(usual),
		"templates/Fold_It_in": `<file_info><number>0</number></file_info><workunit><file_ref><file_number>0</file_number><open_name>in</open_name></file_ref>
			<min_quorum>3</min_quorum><rsc_fpops_bound>6e11</rsc_fpops_bound><delay_bound>1e9</delay_bound></workunit>`,
		"templates/Fold_It_out": `<output_template><file_info><name><OUTFILE_0/></name><max_nbytes>5e6</max_nbytes></file_info>
			<result><file_ref><file_name><OUTFILE_0/></file_name><open_name>out</open_name></file_ref></result></output_template>`,
		"in": "input", "download/1f/a.txt": "a", "download/2e/b.txt": "b",
	}
}

// imported returns the job file and the table of a project with some files changed, and all that was said.
func imported(t *testing.T, changed files) (written, said string, err error) {
	dir, all := t.TempDir(), someProject()
	maps.Copy(all, changed)
	for name, content := range all {
		if path := filepath.Join(dir, name); content != "" {
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	from := Source{Dir: dir}
	if all["jobs"] != "" {
		from.Jobs = filepath.Join(dir, "jobs")
	}
	m, err := Read(t.Context(), from)
	if err != nil {
		return "", err.Error(), err
	}
	path, err := m.Write(filepath.Join(dir, "job"))
	if err == nil {
		_, err = publisher.Load(path)
	}
	job, _ := os.ReadFile(path)
	table, _ := os.ReadFile(filepath.Join(dir, "job", tableName))
	return string(job) + string(table), strings.Join(m.Notes, "\n"), err
}

func asWindowsSavesIt(text string) string {
	b := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

func TestWhatIsImported(t *testing.T) {
	const job = version + "job_1.10.xml"
	for _, c := range []struct {
		name    string
		changed files
		want    []string
	}{
		{"files that the arguments name", nil, []string{
			`app: "fold-it"`, `program: "../` + version + `worker_1.10"`, `args: ["--in=/in/in", "-o", "/out/out"]`,
			"inputs:\n  - {path: \"in\", file: \"../in\"}\nsplit", "replicate: 3", "work: 600G", "output: 6MiB", "deadline: 2592000s", "validator",
		}},
		{
			"standard input and output",
			files{job: wrapper("<stdin_filename>in</stdin_filename><stdout_filename>out</stdout_filename><daemon>0</daemon>")},
			[]string{"program:", `stdin: "in"`, "each task's stdout"},
		},
		{
			"files that it opens by itself",
			files{job: wrapper("<command_line>in</command_line>"), version + "table.dat": "1"},
			[]string{"image: image.tar", `args: ["in"]`, `path: "table.dat"`, "Every file"},
		},
		{"many jobs", files{"jobs": "# comment\n--wu_name one --command_line '--seed 1 {x}' a.txt\r\n\n--command_line \"--seed 2 {x}\" b.txt"}, []string{
			`args: ["{argument1}", "-o", "/out/out", "--seed", "{seed}", "{{x}}"]`, `file: "../download/2e/b.txt"`,
			"\none,--in=/in/jobs/a.txt,1\nline-4,--in=/in/jobs/b.txt,2\n",
		}},
		{
			"command lines that the wrapper drops",
			files{job: wrapper("<command_line>in out</command_line><frob/>"), "jobs": "--command_line x a.txt"},
			[]string{`args: ["/in/in", "/out/out"]`, "own command lines are ignored", "<frob>"},
		},
		{
			"UTF-16",
			files{job: asWindowsSavesIt("<?xml version=\"1.0\" encoding=\"UTF-16\"?>\n<!-- ü -->\n" + wrapper("<command_line>\nin out \"ü & ö\"\n</command_line>"))},
			[]string{`"/out/out", "ü & ö"]`},
		},
		{
			"a mark, CRLF, and flags in a comment",
			files{job: "\ufeff" + wrapper("\r\n<!-- <command_line>--old</command_line>\r\n-->\r\n<command_line><![CDATA[in out <!--a-->]]></command_line>\r\n")},
			[]string{`args: ["/in/in", "/out/out", "<!--a-->"]`},
		},
		{
			"elements that were left blank",
			files{job: wrapper(usual + "<exec_dir>.</exec_dir><setenv></setenv><checkpoint_filename/><daemon> 0 </daemon>")},
			[]string{"program:"},
		},
		{"a command line in two parts", files{"jobs": "--command_line a --command_line b a.txt"}, []string{`"/out/out", "a", "b"]`}},
		{
			"numbers that BOINC ignores",
			files{"jobs": "b.txt", "templates/Fold_It_in": `<file_info><number>1</number><physical_name>a.txt</physical_name></file_info><file_info><number>0</number></file_info>
				<workunit><file_ref><file_number>1</file_number><open_name>table</open_name></file_ref>
				<file_ref><file_number>0</file_number><open_name>in</open_name></file_ref><rsc_memory_bound>1e8</rsc_memory_bound></workunit>`},
			[]string{`"table", file: "../download/1f/a.txt"`, `"in", file: "../download/2e/b.txt"`, "raise limits.memory"},
		},
		{"Latin-1", files{job: wrapper("<command_line>in out \xfc</command_line>")}, []string{`"/out/out", "ü"]`}},
	} {
		written, said, err := imported(t, c.changed)
		if i := slices.IndexFunc(c.want, func(s string) bool { return !strings.Contains(written+said, s) }); err != nil || i >= 0 {
			t.Errorf("%s: %v; want %q in\n%s\n%s", c.name, err, c.want[max(i, 0)], written, said)
		}
	}
}

func TestWhatIsNot(t *testing.T) {
	const job, worker = version + "job_1.10.xml", version + "worker_1.10"
	many := files{}
	for i := range task.MaxInputs + 1 {
		many[fmt.Sprint("download/", i)] = "x"
		many["jobs"] += fmt.Sprintln(i)
	}
	for _, c := range []struct {
		want     string
		changed  files
		obstacle bool
	}{
		{"runs 2 programs", files{job: "<job_desc><task/><task/></job_desc>"}, true},
		{"<setenv>", files{job: wrapper(usual + "<setenv>A=1</setenv>")}, true},
		{"<daemon>", files{job: wrapper(usual + "<daemon/>")}, true},
		{"$GPU_DEVICE_NUM", files{job: wrapper("<command_line>-d $GPU_DEVICE_NUM</command_line>")}, true},
		{"VirtualBox", files{version + "vbox_job.xml": "<vbox_job/>"}, true},
		{"is a script", files{worker: "#!/bin/sh\n"}, true},
		{"not a Linux ELF file", files{worker: "MZ"}, true},
		{"the BOINC library", files{worker: someProject()[worker] + "boinc_lockfile"}, true},
		{"was not found in", files{"in": ""}, true},
		{"its own file", files{job: wrapper("<stdin_filename>in</stdin_filename>"), "jobs": "a.txt\nb.txt"}, true},
		{"different numbers of arguments", files{"jobs": "--command_line 'a b' a.txt\na.txt"}, true},
		{"more files", files{"jobs": "a.txt b.txt"}, true},
		{"fewer files", files{"jobs": "--wu_name a"}, true},
		{"more than 64", many, true},
		{"line 2: cannot import --remote_file", files{"jobs": "a.txt\n--remote_file u 1 2"}, false},
		{"job_1.10.xml: XML syntax error on line 1", files{job: wrapper("<command_line>< in</command_line>")}, false},
		{"--output-template", files{"templates/Fold_It_out": ""}, false},
		{"not an input template", files{"templates/Fold_It_in": "<html/>"}, false},
		{"--app", files{"apps/other/1.0/x": "x"}, false},
	} {
		_, said, err := imported(t, c.changed)
		if _, obstacle := errors.AsType[Obstacles](err); err == nil || obstacle != c.obstacle || !strings.Contains(said, c.want) {
			t.Errorf("want %q, got %T: %s", c.want, err, cmp.Or(said, "nothing"))
		}
	}
}

func FuzzDescriptions(f *testing.F) {
	f.Add(wrapper(usual))
	f.Add("--command_line 'a \"b' --wu_name")
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := parseXML([]byte(text)); err == nil && e.number("a") < 0 {
			t.Error("a negative number")
		}
		if jobs, err := parseJobs(text); err == nil && len(jobs) == 0 {
			t.Error("no jobs, and no error")
		}
	})
}
