package slurm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher"
)

// start has two lines, so a test's own script begins on line 3.
const start = "#!/bin/bash\n#SBATCH --array=1-3\n"

const towns = "/out/cluster/HOME/towns"

type files = map[string]string

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enter creates a directory named towns, and makes it the current one. A name that ends with a slash is a directory.
func enter(t testing.TB, content files) {
	dir := filepath.Join(t.TempDir(), "towns")
	check(t, os.Mkdir(dir, 0o755))
	t.Chdir(dir)
	for name, text := range content {
		check(t, os.MkdirAll(filepath.Dir(name), 0o755))
		if !strings.HasSuffix(name, "/") {
			check(t, os.WriteFile(name, []byte(text), 0o755))
		}
	}
}

// imported imports a script, and checks that the publisher accepts the job file.
func imported(t *testing.T, c ImportCommand, script string) *importer {
	t.Helper()
	c.File = "job.sh"
	c.Out = t.TempDir()
	m, err := c.read(t.Context(), script)
	check(t, err)
	if m.obstacles != nil {
		t.Fatalf("%s\nwas refused: %s", script, m.obstacles)
	}
	check(t, m.write())
	_, err = publisher.Load(filepath.Join(c.Out, publisher.JobFileName))
	check(t, err)
	return m
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want it to contain %q", got, want)
	}
}

func TestDirectives(t *testing.T) {
	enter(t, nil)
	for directives, want := range map[string]string{
		"-a 0-15:4":                    "task\n0\n4\n8\n12\n",
		"--array=[5-9]%2":              "simultaneous tasks",
		"--array 7,1-3,2 # --array=1":  "task\n1\n2\n3\n7\n",
		"-a1-9:2,20":                   "COUNT:6 SLURM_ARRAY_TASK_MAX:20 SLURM_ARRAY_TASK_MIN:1 SLURM_ARRAY_TASK_STEP:2",
		`--requeue -J "a #b" -p short`: "SLURM_JOB_NAME:a #b ",
		"--mem=10m":                    "memory: 1024MiB",
		"--mem-per-cpu=1GB -c 3":       "memory: 3072MiB",
		"--mem=64G":                    "reduced to 4 GiB",
		"--mem=0":                      "memory: 4096MiB",
		"-t 10":                        "wall: 1h",
		"-t 90:30":                     "wall: 4h",
		"-t 2:00:00 -c 4":              "wall: 16h",
		"-t 1-12":                      "wall: 72h",
		"--time=UNLIMITED":             "wall: 360h",
		"-o logs/%x_%a.out":            "SLURM_OUTPUT:logs/%x_%a.out",
		"--workdir=.":                  "SLURM_CHDIR:.",
		"--export=ALL,A={b}":           `"A": "{{b}}"`,
		"--gres=gpu:0 -N 1-2":          "task\n1\n2\n3\n",
		"-d afterok:1":                 "does not wait",
		"\necho\n#SBATCH --array=4":    "task\n1\n2\n3\n",
		"\r\n #SBATCH --array=4\r":     "task\n1\n2\n3\n",
	} {
		m := imported(t, ImportCommand{}, start+"#SBATCH "+directives+"\n")
		contains(t, []any{m.env, m.Notes, m.generated["job.yaml"], m.generated[tableName]}, want)
	}
}

func TestWhatCannotWorkIsRefusedByName(t *testing.T) {
	t.Setenv("TOKEN", "private")
	enter(t, nil)
	for script, want := range map[string]string{
		"echo":                                     "Expected an #SBATCH --array line",
		"#PBS -J 1-3\n":                            "PBS script",
		"#!/bin/tcsh\n#SBATCH -a 1\n":              "line 1: scripts for tcsh",
		start + "#SBATCH -a 5-1\n":                 "give them with --array",
		start + "#SBATCH -a 1-9:0\n":               "give them with --array",
		start + "#SBATCH -a 0-999999999\n":         "up to a million",
		start + "#SBATCH --mem=1.5G\n":             "not a memory size",
		start + "#SBATCH --time=1h\n":              "not a time limit",
		start + "#SBATCH --mem = 1G\n":             "expected an option",
		start + "#SBATCH --gres=gpu:a100:1\n":      "no GPU",
		start + "#SBATCH --gres gpu\n":             "line 3: --gres gpu: tasks have no GPU",
		start + "#SBATCH --gpus-per-node=v100:2\n": "no GPU",
		start + "#SBATCH -G 1\n":                   "no GPU",
		start + "#SBATCH -N 2\n":                   "MPI across nodes",
		start + "#SBATCH --export=TOKEN\n":         "TOKEN would come from your environment",
		start + "./sim $TOKEN":                     "$TOKEN is not set",
		start + "./sim $SIM_FLAGS":                 "$SIM_FLAGS is not set",
		start + "./sim $DATA_PATH":                 "$DATA_PATH is not set",
		start + "./sim $LC_FILE":                   "$LC_FILE is not set",
		start + "./sim $NUM_WORKERS":               "$NUM_WORKERS is not set",
		start + "./sim $NETWORK":                   "$NETWORK is not set",
		start + "./sim $ROOT_SEED":                 "$ROOT_SEED is not set",
		start + "./sim out/$SEED/a":                "$SEED is not set",
		start + "./sim --SEED=$SEED":               "$SEED is not set",
		start + "./sim $N":                         "$N is not set",
		start + "mpirun -np 4 ./sim":               "line 3: mpirun: MPI",
		start + "#SBATCH -n 4\nsrun ./sim -n 1":    "line 4: srun would start several ranks",
		start + "srun -c 2 --ntasks=2 ./sim":       "line 3: srun would start several ranks",
		start + "\napptainer exec a.sif ./sim":     "line 4: apptainer: a task cannot start a container",
		start + "id=$(sbatch --parsable two.sh)":   "cannot submit jobs",
	} {
		m, err := ImportCommand{File: "job.sh"}.read(t.Context(), script)
		check(t, err)
		contains(t, m.obstacles, want)
	}
	for _, script := range []string{
		"#SBATCH -n 4\nsrun --exclusive -N 1 -n1 ./sim &", "echo no mpirun for $TOKEN # or sbatch here", "module load matlab R",
		"./sim ${TOKEN:-none}", "read -r A_B C_D < list\n./sim $A_B ${C_D}", "awk '{print $NF}' list", "export PYTHONPATH=src:$PYTHONPATH",
		`for f in a b; do FILES="$FILES $f"; done`, "export R_LIBS=${R_LIBS}:lib",
		"gcc $CFLAGS a.c -L$LD_LIBRARY_PATH", `./sim $WORK $PROJECT_ROOT $OUTDIR "$DATA_PATH"/a`,
	} {
		imported(t, ImportCommand{}, start+script)
	}
}

func TestPathsOnTheCluster(t *testing.T) {
	enter(t, files{"steps/step.py": "", "list.txt": ""})
	for line, want := range map[string]string{
		"cd /home/ada/towns":                     "cd " + towns + "/",
		`cd "$HOME"/towns/steps`:                 "cd " + towns + "/steps",
		"d=/scratch/$USER/towns/out/$1.txt":      "d=" + towns + "/out/$1.txt",
		"python ~/old/steps/step.py ~/old/out":   "python " + towns + "/steps/step.py " + towns + "/out",
		"cd ${PROJECT}\npython steps/step.py":    "cd " + towns + "/\npython steps/step.py",
		"cd /u/old/steps\npython step.py":        "cd " + towns + "/steps\npython step.py",
		"ls /given/here/a":                       "ls " + towns + "/a",
		"./sim --in=/data/a.csv >'/data/b.csv'":  "./sim --in=/out/cluster/data/a.csv >'/out/cluster/data/b.csv'",
		"sed -n '/from/,/to/p' /data/a":          "sed -n '/from/,/to/p' /out/cluster/data/a",
		`sed "/skip/d" $SCRATCH/a >/dev/null`:    "",
		"sed -e 's/a/b/' -n -e '/foo/d' /data/a": "sed -e 's/a/b/' -n -e '/foo/d' /out/cluster/data/a",
		"sed /foo/d /data/a":                     "sed /foo/d /out/cluster/data/a",
		"grep -m 1 '/a/b' list.txt":              "",
		"awk -F ',' -v n=$1 '/a/b' list.txt":     "",
		"grep -v word /data/a":                   "grep -v word /out/cluster/data/a",
		"awk -f /data/x.awk /data/a":             "awk -f /out/cluster/data/x.awk /out/cluster/data/a",
		"awk -f x.awk /data/a":                   "awk -f x.awk /out/cluster/data/a",
		"grep -wFf /data/a list.txt":             "grep -wFf /out/cluster/data/a list.txt",
		"sed -e's/a/b/' /data/a":                 "sed -e's/a/b/' /out/cluster/data/a",
		"D=/tmp/x\ncat $D/list.txt a/b/c ${D}/a": "",
		"echo $((4 / 2)) # see /home/ada/towns":  "",
	} {
		if want == "" {
			want = line
		}
		if m := imported(t, ImportCommand{SlurmDir: "/given/here/"}, start+line); m.script != start+want {
			t.Errorf("got %q, want %q", m.script, start+want)
		}
	}
	m := imported(t, ImportCommand{Args: []string{"/home/ada/towns/list.txt"}}, start+"./sim > $SCRATCH/runs/$1")
	contains(t, m.generated["job.yaml"], towns+"/list.txt")
	contains(t, m.env, "SCRATCH:/out/cluster/SCRATCH SHEAF_CLUSTER_PATHS:$SCRATCH $SCRATCH/runs/ ")
}

func TestAProjectsNameNeedsNoLatinLetter(t *testing.T) {
	contains(t, (&project{top: "/home/ada/опыт"}).inTask("a"), "/HOME/project/a")
}

func TestInputsLeaveOutWhatMayBeSecret(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("it needs Git")
	}
	enter(t, files{
		".gitignore": "secret.txt\nsim\nold/\n", ".env": "", "secret.txt": "", "data/secret.txt": "", "sim": "", "old/1.txt": "", "results/": "", "tools/sum.pl": "", "data/a.csv": "",
		"venv/pyvenv.cfg": "", "slurm-1_2.out": "", "earlier-job/" + guardName: "", "run/job.sh": "", "run/fit.R": `read.csv("../data/a.csv")`,
	})
	check(t, exec.CommandContext(t.Context(), "git", "init", "-q").Run())
	inputs := func(m *importer) []string {
		return captures(lazyregexp.New(`path: "(.*?)"`), m.generated["job.yaml"])
	}
	m := imported(t, ImportCommand{}, start+"./sim")
	contains(t, inputs(m), "[.slurm/script data/a.csv run/fit.R run/job.sh tools/sum.pl]")
	contains(t, m.generated["job.yaml"], `mkdir: ["results"]`)
	contains(t, m.Notes, "add them under inputs: data/secret.txt, old, secret.txt, sim.")
	contains(t, m.Warnings, "tasks do not get: sim.")
	m = imported(t, ImportCommand{}, start+"source secret.txt; ls old")
	contains(t, inputs(m), "[.slurm/script data/a.csv run/fit.R run/job.sh tools/sum.pl]")
	contains(t, m.generated["job.yaml"], `mkdir: ["results"]`)
	contains(t, m.Warnings, "tasks do not get: data/secret.txt, old, secret.txt.")
	contains(t, imported(t, ImportCommand{}, start+"date > old/$1").generated["job.yaml"], `mkdir: ["old","results"]`)

	t.Chdir("run")
	contains(t, inputs(imported(t, ImportCommand{}, start+"date")), "[job.sh fit.R]")
	m = imported(t, ImportCommand{}, start+"Rscript fit.R")
	contains(t, inputs(m), "[run/job.sh data/a.csv run/fit.R tools/sum.pl]")
	contains(t, imported(t, ImportCommand{}, start+"perl $EXAMPLES/tools/sum.pl").script, towns+"/tools/sum.pl")
	contains(t, m.env["SLURM_SUBMIT_DIR"], towns+"/run")

	t.Chdir("../old")
	contains(t, inputs(imported(t, ImportCommand{}, start+"date")), "[.slurm/script]")
}

func TestSecretsOutsideGit(t *testing.T) {
	enter(t, files{
		"operator.key": "", "tls/site.pem": "", "id_rsa": "", "creds.json": "", "clone/.git/": "", "clone/a": "", "ada/": "",
		"tokenize.py": "", "setup.sh": "DB_PASSWORD=private",
	})
	m := imported(t, ImportCommand{}, start+"export HF_TOKEN=private API_KEY=$1\n. setup.sh\n./sim --key creds.json db://ada:private@host")
	contains(t, m.project.files, "[setup.sh tokenize.py]")
	contains(t, m.generated["job.yaml"], `mkdir: ["ada"]`)
	for _, want := range []string{"variable HF_TOKEN looks", "variable DB_PASSWORD looks", "on line 5 looks", "do not get: creds.json."} {
		contains(t, m.Warnings, want)
	}
	if text := fmt.Sprint(m.Warnings); strings.Contains(text, "private") || strings.Contains(text, "API_KEY") {
		t.Errorf("got %s", text)
	}
	for _, home := range []string{m.project.top, m.project.local("ada")} {
		t.Setenv("HOME", home)
		t.Setenv("USERPROFILE", home)
		_, err := ImportCommand{File: "job.sh"}.read(t.Context(), start)
		contains(t, err, "your home directory")
	}
}

func TestOnlyDirectoriesForResultsAreCreated(t *testing.T) {
	enter(t, nil)
	for line, want := range map[string]string{
		"find /data/in/ $DATA_DIR $SCRATCH/in/":       "$SCRATCH",
		"cat /data/in/*.csv > /data/out/$1":           "/data/out/",
		"./sim /data/in/ --output=${WORK}/a -o ~/b/c": "$HOME/b/c $WORK/a",
		"cp /data/in/* /data/out/":                    "/data/out/",
		"OUT_DIR=/data/out/\nmkdir $WORK/run_$1":      "$WORK/run_ /data/out/",
	} {
		if got := imported(t, ImportCommand{}, start+line).env["SHEAF_CLUSTER_PATHS"]; got != want {
			t.Errorf("%s\ngot %q, want %q", line, got, want)
		}
	}
}

func TestPackagesAreGuessedFromTheCodeThatRuns(t *testing.T) {
	enter(t, files{
		"fit.py": "import os, numpy as np, private\nfrom pkg.part import f", "pkg/__init__.py": "", "pkg/part.py": "  from sklearn import svm",
		"unused.py": "import torch", "fit.R": "library(MASS)\n# library(old)\nsource('more.R')\nstats::sd(1)", "more.R": "data.table::fread(f)",
		"lines.txt": "Rscript more.R 1",
	})
	dependencies := func(script string) string {
		_, list, _ := strings.Cut(imported(t, ImportCommand{}, script).generated[environmentName], "dependencies:")
		return strings.Join(slices.DeleteFunc(strings.Fields(list), func(word string) bool { return word == "-" }), " ")
	}
	for script, want := range map[string]string{
		start + "module load gcc\ndate # python":                 "bash",
		start + "python3.11 fit.py":                              `python bash pip: ["numpy","scikit-learn"]`,
		start + "pip install -q 'x' \npip install -U a b==1":     `bash pip: ["a","b==1"]`,
		start + "pip install --index-url other a":                "bash",
		start + "R CMD BATCH fit.R":                              "r-base r-data.table r-mass bash",
		start + `eval "$(sed -n 1p lines.txt)"`:                  "r-base r-data.table bash",
		start + "g++ a.cc && x=$(echo 1 | bc)":                   "bc gxx bash",
		"#!/usr/bin/env python3\n#SBATCH -a 1\nimport scipy.fft": `python bash pip: ["scipy"]`,
	} {
		if got := dependencies(script); got != want {
			t.Errorf("%s\ngot %q, want %q", script, got, want)
		}
	}
	check(t, os.WriteFile("requirements.txt", []byte("numpy"), 0o644))
	contains(t, imported(t, ImportCommand{}, start+"python fit.py").generated["job.yaml"], "towns/requirements.txt")
	contains(t, dependencies(start+"python fit.py | bc"), `bc python bash pip: ["-r `)
}

func TestAListsDataFilesAreInputsButNotCode(t *testing.T) {
	enter(t, files{
		"files.txt": "a.txt b.txt creds.json fit.py", "a.txt": "unused.R", "b.txt": "tool.pl", "fit.py": "open('b.txt')",
		"unused.R": "", "tool.pl": "", "creds.json": "",
	})
	m := imported(t, ImportCommand{}, start+"./sim $(sed -n 1p files.txt)")
	contains(t, m.project.files, "a.txt b.txt")
	contains(t, m.Warnings, "do not get: creds.json.")
	if code := m.project.code; code[".r"] != "" || code[".pl"] == "" {
		t.Errorf("read %q, want what b.txt names, and not what a.txt names", code)
	}
}

func TestReadingCodeIsBoundedAndCanBeInterrupted(t *testing.T) {
	content := files{}
	script := start
	for i := range 9 {
		name := fmt.Sprint(i, ".py")
		content[name] = strings.Repeat("#", maxSourceBytes)
		script += "python " + name + "\n"
	}
	content["8.py"] = "import numpy"
	enter(t, content)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p, err := findProject(ctx, script)
	check(t, err)
	if strings.Contains(p.code[".py"], "numpy") {
		t.Error("a file was read after 8 MiB of others")
	}
	cancel()
	_, err = findProject(ctx, script)
	contains(t, err, "context canceled")
}

func FuzzImport(f *testing.F) {
	enter(f, files{"m.py": "import numpy"})
	f.Add("#SBATCH -a 0-15:4,20%2 -J 'a b' --mem=1G -t 1-2:03 --export=A=b -D /home/ada/towns\nsrun -n 1 python ~/x/m.py $WORK/a\npip install a\n")
	f.Fuzz(func(t *testing.T, script string) {
		m, err := ImportCommand{File: "job.sh", Out: t.TempDir()}.read(t.Context(), script)
		check(t, err)
		if m.obstacles == nil {
			check(t, m.write())
		}
	})
}
