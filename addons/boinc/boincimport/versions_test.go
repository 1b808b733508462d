package boincimport

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
)

func TestWhichVersionsAreRead(t *testing.T) {
	const (
		dir     = "apps/fold/2.00/"
		linux   = dir + "x86_64-pc-linux-gnu"
		listing = "<version><file><physical_name>main</physical_name><main_program/></file>%s</version>"
	)
	class := func(inside string) files {
		return files{linux + "__c/main": "x", "plan_class_spec.xml": "<plan_classes><plan_class><name>c</name>" + inside + "</plan_class></plan_classes>"}
	}
	wrapped := func(job string) files {
		return files{linux + "/main": "<job_desc>", linux + "/worker": "x", linux + "/job.xml": job, linux + "/version.xml": fmt.Sprintf(listing, "")}
	}
	for want, project := range map[string]files{
		"2.00 windows_x86_64 api 7.20.5":         {dir + "windows_x86_64/a.exe": "\x00API_VERSION_7.20.5\x00", "apps/fold/1.90/windows_x86_64/b.exe": "x"},
		"2.00 windows_x86_64: the name of the":   {dir + "windows_x86_64/a%.exe": "x", "apps/fold/1.90/windows_x86_64/b.exe": "x"},
		"{Cores:2 Threads:true GPU: ":            {linux + "__mt/main": "x"},
		"GPU:NVIDIA Features:[] Inexact:true":    {linux + "__opencl_nvidia_101/main": "x"},
		"GPU: Features:[] Inexact:true":          {linux + "/main": "x", linux + "/version.xml": fmt.Sprintf(listing, "<inexact/>")},
		"{Cores:0 Threads:false GPU:ATI ":        class("<gpu_type>amd</gpu_type><opencl/><cpu_frac>0.1</cpu_frac>"),
		"{Cores:1 Threads:false GPU:pocl ":       class("<gpu_type>pocl</gpu_type><avg_ncpus>1</avg_ncpus>"),
		"{Cores:4 Threads:true":                  class("<min_ncpus>4</min_ncpus><max_threads>8</max_threads><nthreads_cmdline/>"),
		"Features:[avx2 fma]":                    class("<cpu_feature>AVX2</cpu_feature><cpu_feature>fma</cpu_feature>"),
		"without <os_regex> and <ngpus>, remove": class("<os_regex>10</os_regex><ngpus>2</ngpus>"),
		"the plan class odd is unknown":          {linux + "__odd/main": "x"},
		"virtual machines":                       {linux + "__vbox64_mt/main": "x"},
		"anonymous platforms":                    {dir + "anonymous/main": "x"},
		"must be the main program":               {linux + "/one": "x", linux + "/other": "x"},
		"needs_network":                          {linux + "/main": "x", linux + "/version.xml": fmt.Sprintf(listing, "<needs_network/>")},
		"wrapper true":                           wrapped(wrapper("")),
		"job.xml from each job":                  wrapped(""),
		`runs "input"`:                           wrapped("<job_desc><task><application>input</application></task></job_desc>"),
		`unpacks "in.zip"`:                       wrapped("<job_desc><unzip_input><zipfilename>worker</zipfilename><zipfilename>in.zip</zipfilename></unzip_input><task><application>unpacked</application></task></job_desc>"),
	} {
		root := t.TempDir()
		for name, content := range project {
			if path := filepath.Join(root, name); content != "" {
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
		}
		apps, got, err := ReadApps(t.Context(), root, "science", Newest(root), func(int, *formats.AppVersion) error { return nil })
		for _, app := range apps {
			for _, v := range app.Versions {
				got = append(got, fmt.Sprintf("%s api %s wrapper %v %+v", v.Label(), v.API, v.Wrapper, v.Needs))
			}
		}
		if text := strings.Join(got, "\n"); strings.Contains(text, "1.90") {
			t.Errorf("an older version is used: %s", text)
		}
		if err != nil || !strings.Contains(strings.Join(got, "\n"), want) || strings.Count(strings.Join(got, "\n"), " api ") > 1 {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
