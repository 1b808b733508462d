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

const usual = "<command_line>in out</command_line><append_cmdline_args/>"

var program = string(greeter.Hello(task.MeterLinuxAMD64))

func someProject() files {
	return files{
		"apps/Fold_It/1.9/x86_64-pc-linux-gnu/old": "old",
		version + "version.xml": `<version><file><physical_name>wrapper_26018</physical_name><main_program/></file>
			<file><physical_name>worker_1.10</physical_name><logical_name>worker</logical_name></file>
			<file><physical_name>job_1.10.xml</physical_name><logical_name>job.xml</logical_name></file></version>`,
		version + "wrapper_26018":   program + "boinc_finish",
		version + "worker_1.10":     program,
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

// commandLine is an input template without files.
func commandLine(inside string) string {
	return "<workunit><command_line>" + inside + "</command_line></workunit>"
}

func TestWhatIsImported(t *testing.T) {
	const job, input, output, newer = version + "job_1.10.xml", "templates/Fold_It_in", "templates/Fold_It_out", "apps/Fold_It/2.0/x86_64-pc-linux-gnu"
	const twoTasks = "<job_desc><task><application>worker</application></task><task><application>worker</application>%s</task></job_desc>"
	for name, c := range map[string]struct {
		changed files
		want    []string
	}{
		"a wrapper": {nil, []string{
			`app: "fold-it"`, `- "/launcher"`, `- "/project/wrapper_26018"`, `{path: "in", file: "../in"}`, "results:\n  - \"out\"\nprogress:",
			"replicate: 3", "cores: 1", "work: 600G", "scratch: 954MiB", "output: 21MiB", "deadline: 2592000s", "starts again", "validator",
		}},
		"a task with checkpoints":    {files{job: wrapper("<checkpoint_filename>state</checkpoint_filename>")}, []string{"checkpoint: files\n"}},
		"two tasks":                  {files{job: fmt.Sprintf(twoTasks, "")}, []string{"checkpoint: files\n"}},
		"output that would repeat":   {files{job: fmt.Sprintf(twoTasks, "<stdout_filename>out</stdout_filename>")}, []string{"starts again"}},
		"a wrapper that is unlisted": {files{version + "version.xml": "", version + "job.xml": wrapper(usual), version + "worker": program}, []string{"/project/wrapper_26018"}},
		"no library":                 {files{newer + "/plain": program}, []string{"command:\n  - \"/project/plain\"\n", "}\nsplit"}},
		"built-in threads":           {files{newer + "__mt/app": program + "boinc_finish"}, []string{"<ncpus>2<", "\"--nthreads\"\n  - \"2\"", "cores: 2", "checkpoint: files\n"}},
		"a plan class": {
			files{newer + "__wide/app": program, "plan_class_spec.xml": "<plan_classes><plan_class><name>wide</name><min_ncpus>4</min_ncpus></plan_class></plan_classes>"},
			[]string{"cores: 4", "/project/app\"\ninputs"},
		},
		"many jobs": {files{"jobs": "# comment\n--wu_name one --command_line '--seed 1 {x}' a.txt\r\n\n--command_line --seed --command_line \"2 {x}\" b.txt"}, []string{
			"\"--seed\"\n  - \"{seed}\"\n  - \"{{x}}\"", `{path: "in", column: input_file1}`, "\none,1,../download/1f/a.txt\nline-4,2,../download/2e/b.txt\n",
		}},
		"names that look like patterns": {
			files{output: "<result><file_ref><open_name>stdout</open_name></file_ref><file_ref><open_name>d/a[1]</open_name><optional/></file_ref></result>"},
			[]string{`"[s]tdout"`, `"d/a[[]1]"`, "mkdir:\n  - \"d\"", "is optional"},
		},
		"an archive of outputs": {
			files{job: wrapper(`</task><zip_output><zipfilename>out</zipfilename><filename>.*\.dat$</filename><filename>^r.+</filename></zip_output><task><application>worker</application>`)},
			[]string{"results:\n  - \"*.dat\"\n  - \"r?*\"\n"},
		},
		"numbers that BOINC ignores": {
			files{"jobs": "b.txt", input: `<file_info><number>1</number><physical_name>a.txt</physical_name></file_info><file_info><number>0</number></file_info>
				<workunit><file_ref><file_number>1</file_number><open_name>table</open_name></file_ref>
				<file_ref><file_number>0</file_number><open_name>in</open_name></file_ref><rsc_memory_bound>6442450944</rsc_memory_bound></workunit>`},
			[]string{`"table", file: "../download/1f/a.txt"`, `"in", file: "../download/2e/b.txt"`, "memory: 6144MiB"},
		},
		"UTF-16":                         {files{input: asWindowsSavesIt("<?xml version=\"1.0\" encoding=\"UTF-16\"?>\n<!-- ü -->\n" + commandLine("\n\"ü & ö\"\n"))}, []string{`- "ü & ö"`}},
		"Latin-1":                        {files{input: commandLine("\xfc")}, []string{`- "ü"`}},
		"a mark, and flags in a comment": {files{input: "\ufeff<!-- --old\r\n-->" + commandLine("<![CDATA[<!--a-->]]>")}, []string{`- "<!--a-->"`}},
	} {
		written, said, err := imported(t, c.changed)
		if i := slices.IndexFunc(c.want, func(s string) bool { return !strings.Contains(written+said, s) }); err != nil || i >= 0 {
			t.Errorf("%s: %v; want %q in\n%s\n%s", name, err, c.want[max(i, 0)], written, said)
		}
	}
}

func TestWhatIsNot(t *testing.T) {
	const job, worker = version + "job_1.10.xml", version + "worker_1.10"
	for _, c := range []struct {
		want     string
		changed  files
		obstacle bool
	}{
		{"needs BOINC's wrapper", files{version + "wrapper_26018": ""}, true},
		{`runs "other"`, files{job: "<job_desc><task><application>other</application></task></job_desc>"}, true},
		{"VirtualBox", files{version + "vbox_job.xml": "<vbox_job/>"}, true},
		{"is a script", files{worker: "#!/bin/sh\n"}, true},
		{"not an executable for", files{worker: string(greeter.Hello(task.MeterLinuxARM64))}, true},
		{"was not found in", files{"in": ""}, true},
		{"different numbers of arguments", files{"jobs": "--command_line 'a b' a.txt\na.txt"}, true},
		{"<open_name>", files{"jobs": "a.txt\nb.txt", "templates/Fold_It_in": "<workunit><file_ref/></workunit>"}, true},
		{"more files", files{"jobs": "a.txt b.txt"}, true},
		{"fewer files", files{"jobs": "--wu_name a"}, true},
		{"worker_1.10 is missing", files{worker: ""}, false},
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
