package slurm

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// header has three lines, so a test's own script starts on line 4.
const header = "#!/bin/bash\n#SBATCH --array=1-3\nI=$SLURM_ARRAY_TASK_ID\n"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func project(t testing.TB) string {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"m.py": "import os\nos.getenv('SLURM_JOB_ID')\n", "p.txt": "1 0.10  a\n2 1e-3 b\n3 7,5 c", "p.csv": "x,y,z\n1,a b,2\n3,,4\n5,c,6\n",
		"data/a.txt": "", "data/b.1.txt": "", "data/C.txt": "", "data/.hidden.txt": "", "dos.txt": "a\r\nb\r\nc\r\n",
		"bin/python": "#!/bin/sh\n[ \"$1\" = -u ] && shift\nshift\nprintf '<%s>' $(env | grep ^X_ | sort) \"$@\" >>calls\necho >>calls\n",
		"bin/srun":   "#!/bin/sh\nshift 2\n\"$@\"\n", "bin/module": "#!/bin/sh\n", "bin/conda": "#!/bin/sh\n",
	} {
		check(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	return dir
}

func importScript(t *testing.T, dir, script string) (*Import, error) {
	file := filepath.Join(dir, "job.sh")
	check(t, os.WriteFile(file, []byte(script), 0o644))
	return Read(t.Context(), Source{File: file, Dir: dir, SlurmDir: "/home/ada/", Args: []string{"one", "two words"}})
}

func translatedScripts(t testing.TB) []string {
	b, err := os.ReadFile("testdata/translated.txt")
	check(t, err)
	return strings.Split(string(b), "\n\n")
}

// callsOf fills in a job file's templates, and prints the calls as the stub for python does.
func callsOf(t *testing.T, m *Import) (calls string) {
	var job struct {
		Args []string
		Env  map[string]string
	}
	check(t, yaml.Unmarshal(m.jobFile(".."), &job))
	rows, err := csv.NewReader(bytes.NewReader(m.table)).ReadAll()
	check(t, err)
	var words []string
	for _, name := range slices.Sorted(maps.Keys(job.Env)) {
		if strings.HasPrefix(name, "X_") {
			words = append(words, name+"="+job.Env[name])
		}
	}
	for i, id := range m.ids {
		pairs := []string{"{{", "{", "}}", "}", "{task}", strconv.Itoa(id)}
		for k := 0; rows != nil && k < len(rows[0]); k++ {
			pairs = append(pairs, "{"+rows[0][k]+"}", rows[i+1][k])
		}
		calls += "<" + strings.NewReplacer(pairs...).Replace(strings.Join(slices.Concat(words, job.Args), "><")) + ">\n"
	}
	return calls
}

func TestTasksGetTheSameArgumentsAsInBash(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil || runtime.GOOS != "linux" {
		t.Skip("it needs Bash and the GNU tools")
	}
	for i, script := range translatedScripts(t) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			dir := project(t)
			m, err := importScript(t, dir, strings.ReplaceAll(header+script, "\n", "\r\n"))
			check(t, err)
			for _, id := range []string{"1", "2", "3"} {
				bash := exec.CommandContext(t.Context(), "bash", "-c", header+script, "job.sh", "one", "two words")
				bash.Dir, bash.Env = dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "SLURM_SUBMIT_DIR=" + dir, "SLURM_ARRAY_TASK_ID=" + id}
				check(t, bash.Run())
			}
			want, err := os.ReadFile(filepath.Join(dir, "calls"))
			check(t, err)
			if got := callsOf(t, m); got != string(want) {
				t.Errorf("%s\ngot:\n%swant:\n%s", script, got, want)
			}
		})
	}
}

func TestObstaclesNameTheirLines(t *testing.T) {
	t.Setenv("TOKEN", "private")
	dir := project(t)
	for script, want := range map[string]string{
		"x=$TOKEN\npython m.py $x":               "line 4: $TOKEN is not set",
		"export TOKEN\npython m.py":              "line 4: $TOKEN is not set",
		"python m.py $((TOKEN+1))":               "line 4: $TOKEN is not set",
		"RANDOM=1; python m.py ${RANDOM:-1}":     "line 4: $RANDOM has no equivalent",
		"python m.py $3":                         "line 4: $3 is not set",
		"python m.py ~/x":                        "line 4: ~ is your home",
		"python m.py --out=/scratch/x":           "line 4: /scratch/x is outside",
		"python m.py $(cat ../x)":                "line 4: ../x is not a file in or below",
		"python m.py $(basename $PWD)":           "line 4: cannot pass",
		"python m.py $((010))":                   "line 4: expected a whole number",
		"python m.py $((1/(I-2)))":               "line 4: a task divides by zero",
		"python m.py $I{1,2}":                    "line 4: cannot translate $I",
		"a=(1 2 3)\npython m.py ${a[I]}":         "line 5: task 3 uses a[3]",
		"python m.py $(sed -n $((I-1))p p.txt)":  "line 4: task 1 asks for line 0",
		"python m.py $(seq $I)":                  "line 4: tasks 1 and 2 differ in their number of arguments",
		`python m.py " $((I*2))"`:                "line 4: a table of parameters would change",
		"python m.py\npython m.py":               "line 5: a task can run only one program",
		"x=$(touch made)\npython m.py":           "line 4: cannot translate touch made",
		"echo $((I++))\npython m.py $I":          "line 4: cannot translate",
		"echo $I > in\npython m.py":              "line 4: the script itself writes a file",
		"cp a b\npython m.py\ncp b c":            "line 4: cannot translate cp",
		"python m.py\ncp a b\ncp b c":            "lines 5, 6: cannot translate cp",
		"if ls c_$I >/dev/null; then exit; fi":   "line 4: cannot tell whether ls succeeds",
		"echo $I | tee in\npython m.py":          "line 4: the script itself writes a file",
		"source settings.sh\npython m.py":        "line 4: the sourced file",
		"srun -n4 python m.py":                   "line 4: with --ntasks=4",
		"python m.py | sort":                     "line 4: cannot translate python m.py | sort",
		"python -O m.py":                         "line 4: cannot translate python -O",
		"python other.py":                        "line 4: other.py was not found",
		"cd /no/such/place\npython m.py":         "line 4: /no/such/place is outside",
		"set -e\n[ $I -lt 3 ]\npython m.py":      "line 5: task 3 exits with an error",
		"mkdir d{1..300}\npython m.py":           "line 4: a job can prepare at most",
		"x=a; for i in {1..99}; do x=$x$x; done": "line 4: the script takes too long",
		"python 'm.py":                           "line 4: this is not valid Bash",
		"echo hello":                             "No task runs a Python program",
	} {
		_, err := importScript(t, dir, header+script)
		if obstacles, ok := errors.AsType[Obstacles](err); !ok || !strings.HasPrefix(obstacles[0], want) {
			t.Errorf("%s\ngot %v, want %s", script, err, want)
		}
	}
}

func TestJobFilesAndNotes(t *testing.T) {
	dir := project(t)
	for _, c := range []struct{ lines, args, want string }{
		{"#SBATCH -a 0-15:4%2 # comment", "", "{task: {from: 0, to: 12, step: 4}}"},
		{"#SBATCH --array 7,1-2,2", "", "task\n1\n2\n7\n"},
		{"#SBATCH -J 'a # b' -a5-6", "", `name: "a # b"`},
		{"#SBATCH --mem-per-cpu=1gb -c 2", "", "memory: 2048MiB"},
		{"#SBATCH --mem=64G", "", "line 2: memory is reduced"},
		{"#SBATCH -t 120", "", "wall: 10h"},
		{"#SBATCH -t 120:30", "", "wall: 11h"},
		{"#SBATCH --time=3:00:00", "", "wall: 15h"},
		{"#SBATCH --time=1-2", "", "wall: 130h"},
		{"#SBATCH --export=ALL,A=b", "", `A: "b"`},
		{"#SBATCH --signal=USR1 --tmp=1G", "", "line 2: --tmp is ignored"},
		{"date\n#SBATCH -a 9", "", "line 3: ignored, because sbatch"},
		{"mkdir -p out/a logs", "", `mkdir: ["logs", "out/a"]`},
		{"", "--in=$PWD/data/a.txt", `{path: "data/a.txt", file: "../data/a.txt"}`},
		{"", "data/.hidden.txt", "was not made an input"},
		{"", "< p.txt", `stdin: "../p.txt"`},
		{"", "> out.txt", "line 3: printed output"},
		{"", "--max-n $(sed -n ${SLURM_ARRAY_TASK_ID}p dos.txt)", "task,max_n\n1,a\n"},
		{"", "", "mentions SLURM_JOB_ID"},
		{"cd /home/ada", "/home/ada/out/", `args: ["out/"]`},
		{"cd data", "$SLURM_SUBMIT_DIR/data/x", `args: ["x"]`},
		{"#SBATCH --workdir=data", "", `gather: "../data"`},
		{"#SBATCH -D data", "", `gather: "../data"`},
	} {
		m, err := importScript(t, dir, "#SBATCH -a 1-3\n"+c.lines+"\npython $SLURM_SUBMIT_DIR/m.py "+c.args)
		check(t, err)
		if got := fmt.Sprintf("%s%s%s", m.jobFile(".."), m.table, m.Notes); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got\n%s", c, got)
		}
	}
}

func FuzzTranslate(f *testing.F) {
	dir := project(f)
	for _, script := range translatedScripts(f) {
		f.Add(header + script)
	}
	f.Add("#SBATCH -a 0-15:4,20%2 -J 'a b' --mem=1G -t 1-2:03 --export=A=b -D data\npython ../m.py")
	f.Fuzz(func(t *testing.T, script string) {
		tr := newTranslator(Source{File: "job.sh", Dir: dir}, os.DirFS(dir))
		tr.effort = 1 << 20
		m, err := tr.translate(t.Context(), script[:min(len(script), maxScriptBytes)])
		if err == nil {
			callsOf(t, m)
		}
	})
}
