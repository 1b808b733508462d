package slurm

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var programs = files{
	"guard.sh": guardText, "list": "a 1\nb 2\n", "values.sh": "declare -A rate=([a]=5)\n",
	"bin/good": "#!/bin/bash\necho good \"$@\" $X\n", "bin/bad": "#!/bin/bash\nexit 3\n",
	"steps.sh": "#!/bin/sh\nbad\necho done\n", "starts": "#!/usr/bin/env -S bash --posix -c 'absent; exit 0'\n",
}

// guarded runs a script in this machine's Bash, and returns what it printed and the first failure that the guard recorded.
func guarded(t *testing.T, script string) (output, failure string) {
	t.Helper()
	dir, err := os.Getwd()
	check(t, err)
	failures := filepath.Join(t.TempDir(), "failures")
	check(t, os.WriteFile("job.sh", []byte(script+"\n"), 0o644))
	bash := exec.CommandContext(t.Context(), "bash", dir+"/job.sh", "good")
	bash.Env = []string{"PATH=" + dir + "/bin:/usr/bin:/bin", "BASH_ENV=" + dir + "/guard.sh", "SHEAF_FAILURES=" + failures, "HOME=" + dir, "CONDA_PREFIX=/none"}
	b, _ := bash.Output()                // the failures decide
	recorded, _ := os.ReadFile(failures) // there may be none
	failure, _, _ = strings.Cut(string(recorded), "\n")
	return strings.TrimSpace(string(b)), failure
}

func TestNoFailureGoesUnnoticed(t *testing.T) {
	enter(t, programs)
	const bad = "bad failed with exit code 3"
	for script, want := range map[string]string{
		"\nbad":                          "job.sh, line 2: " + bad,
		"bad | cat":                      bad,
		"bad && good":                    bad,
		"bad || echo failed":             bad,
		"if bad; then :; fi":             bad,
		"bad & wait":                     bad,
		"good $(bad)":                    bad,
		"f() { local x=$(bad); }; f":     bad,
		`A=1 B="c d" C='e f' bad | cat`:  bad,
		`d=$PWD; "$d/bin/bad" | cat`:     bad,
		"c=(bad 1); \"${c[@]}\" &\nwait": bad,
		"eval 'bad | cat'":               bad,
		"bash -c 'bad; :'":               bad,
		"srun -n 1 bad | cat":            bad,
		"conda run -n x bad":             bad,
		"time bad":                       bad,
		"$(which bad)":                   "failed with exit code 3",
		"./steps.sh":                     "steps.sh, line 2: " + bad,
		"sh steps.sh":                    bad,
		"timeout 60 bad | cat":           "timeout failed",
		"x=$(cat absent | head -n 1)":    "cat failed",
		"good > absent/out":              "opening absent/out for output failed",
		"read -r x <<<1; cd absent && :": "cd failed",
		"while read x; do :; done <none": "failed with exit code 1",
		"source absent.sh && good":       "source absent.sh failed",
		"absent":                         "absent: command not found",
		"absent 2>/dev/null | cat":       "absent: command not found",
		"absent || true":                 "absent: command not found",
		"./starts":                       "absent: command not found",
		"/apps/bin/absent":               "absent: command not found",
		"srun -n4 good":                  "cannot start 4 ranks",
		"SLURM_NTASKS=2 srun good":       "cannot start 2 ranks",
		"srun -o out good":               "srun -o is not supported",
		"x=$(scontrol show job 1)":       "scontrol has no answer",
	} {
		if _, failure := guarded(t, script+"\necho done"); !strings.Contains(failure, want) {
			t.Errorf("%s\ngot the failure %q, want %q", script, failure, want)
		}
	}
}

func TestAMissingFileIsAdvisedFirst(t *testing.T) {
	enter(t, programs)
	_, failure := guarded(t, `cat "$PWD/absent"`)
	if advice, _, _ := strings.Cut(failure, "|| true"); !strings.Contains(advice, "relative path") {
		t.Errorf("got the failure %q, want advice on the file first", failure)
	}
}

func TestFailuresAreSeenWhereverTheCommandStands(t *testing.T) {
	enter(t, programs)
	const bad = "bad failed with exit code 3"
	for command, want := range map[string]string{
		"SEED=$((ID + 1)) bad":                     bad,
		"N=$(nproc) M=`echo a b` bad":              bad,
		`A="$(echo ") '")" B=${C:-d e} F=g\ h bad`: bad,
		`"$(dirname "$0")/bin/bad"`:                bad,
		"`pwd`/bin/bad":                            bad,
		"$(echo bad | cut -f 1) 1":                 bad,
		"$LAUNCHER bad":                            bad,
		"good <absent":                             "line 1: opening absent for input failed",
		`good "a < b" 2>/dev/null <"$(pwd)/$1"`:    "/good for input failed",
		"good <$UNSET":                             "for input failed",
		"echo >>absent/out":                        "opening absent/out for output failed",
		"$(good)":                                  "cannot tell which program $(good) is",
	} {
		for _, rest := range []string{"", " | tee out", " & wait", " && good"} {
			if _, failure := guarded(t, command+rest+"\necho done"); !strings.Contains(failure, want) {
				t.Errorf("%s%s\ngot the failure %q, want %q", command, rest, failure, want)
			}
		}
	}
}

func TestPackageManagersSkipOnlyWhatIsSafe(t *testing.T) {
	enter(t, programs)
	for script, want := range map[string]string{
		"micromamba -n env run bad": "bad failed",
		"uv -q run bad":             "bad failed",
		"poetry -C dir run good":    "poetry -C is not supported",
		"pyenv exec good":           "pyenv exec is not supported",
		"pixi r good":               "pixi r is not supported",
		"uv tool run good":          "uv tool is not supported",
		"conda run --cwd=bin good":  "--cwd=bin is not supported",
		"python -m pip download x":  "pip download is not supported",
	} {
		if _, failure := guarded(t, script+"\necho done"); !strings.Contains(failure, want) {
			t.Errorf("%s\ngot the failure %q, want %q", script, failure, want)
		}
	}
}

func TestScriptsBehaveAsOnTheCluster(t *testing.T) {
	enter(t, programs)
	for script, want := range map[string]string{
		"module purge; ml R; source ~/.bashrc; . venv/bin/activate; conda activate x; source activate x; good":        "good",
		`eval "$(conda shell.bash hook)"; source "$(conda info --base)/etc/profile.d/conda.sh"; good`:                 "good",
		"pip install x; python3 -m pip install x; nvidia-smi; scontrol show job; hostname":                            "sheaf",
		`source ~/.bashrc; source "$(dirname "$0")/values.sh"; echo ${rate[a]}`:                                       "5",
		"srun --exclusive -N 1 -n1 -c 2 --mem 1G good -n 2":                                                           "good -n 2",
		"~/conda/condabin/conda activate; /home/ada/env/bin/good 1; /apps/bin/time -f %e good 2":                      "good 1\ngood 2",
		"pip -q install x; uv sync; spack load x; conda --version; conda env list; pyenv shell 3; virtualenv v; good": "good",
		`X=$(echo 1 >>once; wc -l <once) "$(dirname "$0")/bin/good" | cat; rm once`:                                   "good 1",
		`good >"$(echo 1 >>once; echo out)"; wc -l <once; rm once`:                                                    "1",
		`f() { head -n 1 <"${2:-list}"; }; f; set -- list; f other <"$1"; good x <$1`:                                 "a 1\na 1\ngood x",
		`good <absent || true; [[ a < b ]] && ((1 < 2)) && good '<' x < <(good) 3>&1`:                                 "good < x",
		"cat <<E >out\nit's < absent\nE\ncat <out":                                                                    "it's < absent",
		`cp list copy; trap 'rm copy; echo end' EXIT; read -r x <copy`:                                                "end",
		`a[1 + 1]="x > y/z"; good "${a[2]}"`:                                                                          "good x > y/z",
		`X=1 good "a  b"; "$@"`:                                                                                       "good a  b 1\ngood",
		"mkdir -p made && cd $_ && basename $PWD":                                                                     "made",
		"[[ ab =~ a(.) ]] && good $BASH_REMATCH":                                                                      "good ab",
		"bad || true; bad \\\n 1 || :; good":                                                                          "good",
		"good 1 >/dev/null & wait $!; echo $?":                                                                        "0",
		"while read a b; do good $b; done <list":                                                                      "good 1\ngood 2",
		"for i in 1; do case $i in 1) good;; esac; done":                                                              "good",
		"seq 100000 | head -n 1 || good":                                                                              "1",
		"ls absent 2>/dev/null | wc -l || :":                                                                          "0",
		"if ! grep -q z list; then good; fi":                                                                          "good",
	} {
		for _, options := range []string{"", "set -eux\n"} {
			if output, failure := guarded(t, options+script); output != want || failure != "" {
				t.Errorf("%s%s\ngot %q and the failure %q, want %q", options, script, output, failure, want)
			}
		}
	}
	const answers = "i=0; ((i++)); let j=0; k=$(expr 1 - 1); mkdir bin; rm absent; grep z list; echo $?\nls absent 2>/dev/null\n" +
		"f() { grep -q z list; }; f; g() { [ -f absent ] && good; }; g; (grep z list); set -o pipefail; grep z list | cat; echo ${PIPESTATUS[*]}"
	if output, failure := guarded(t, answers); output != "1\n1 0" || failure != "" {
		t.Errorf("got %q and the failure %q", output, failure)
	}
}
