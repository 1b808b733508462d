package scriptdirs_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sheafgrid/sheaf/publisher/scriptdirs"
	"github.com/sheafgrid/sheaf/task"
)

func search(t testing.TB, files ...string) scriptdirs.Search {
	dir, tree := t.TempDir(), fstest.MapFS{}
	for _, name := range files {
		tree[name] = &fstest.MapFile{}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return scriptdirs.Search{Roots: []string{dir}, Inputs: []string{"sent/x"}, Skip: func(string) bool { return false }}
}

func FuzzFind(f *testing.F) {
	s := search(f, "results/a/old", "results/.git/x", "run_1/.keep", "data/x", "private/x", "sent/x", "sent/new/.keep")
	for line, want := range map[string]string{
		`open(f"./results/{d['i']}.txt", "w") # "private"`:             "[results results/a] []",
		`os.path.join(HERE, 'results', private)`:                       "[results results/a] []",
		`f"run_{i}", f"{a}", f"p{x}", """private""", "a private word"`: "[run_1] []",
		`"run_%d/x" % i`:                           "[run_1] []",
		`"run_" + str(i)`:                          "[run_1] []",
		`pass | --to=run_1/{i}`:                    "[run_1] []",
		`open("sent/x")`:                           "[sent sent/new] []",
		`os.makedirs("results", exist_ok=True)`:    "[] []",
		"OUT = Path('results')\nOUT.mkdir()":       "[] []",
		`os.mkdir(f"results/{i}")`:                 "[results results/a] []",
		`out = os.listdir("data")`:                 "[] [data]",
		"D = 'data'\nR = 'results'\nos.listdir(D)": "[results results/a] [data results]",
		`glob(x) | --output data`:                  "[data] [data]",
	} {
		source, args, _ := strings.Cut(line, " | ")
		found := scriptdirs.Read([][]byte{[]byte(source)}, strings.Fields(args)).Find(s)
		if got := fmt.Sprint(found.Dirs, found.Unsent); got != want {
			f.Errorf("%s: got %s, want %s", line, got, want)
		}
		f.Add([]byte(source))
	}
	f.Fuzz(func(t *testing.T, source []byte) {
		if dirs := scriptdirs.Read([][]byte{source}, nil).Find(s).Dirs; slices.Contains(dirs, "private") && !bytes.Contains(source, []byte("pri")) {
			t.Errorf("got %q", dirs)
		}
	})
}

func TestShallowDirectoriesComeFirst(t *testing.T) {
	files := []string{"z/.keep"}
	for i := range task.MaxDirs {
		files = append(files, fmt.Sprintf("a/%d/.keep", i))
	}
	found := scriptdirs.Read(nil, []string{"a", "z"}).Find(search(t, files...))
	if !found.Incomplete || len(found.Dirs) != task.MaxDirs || !slices.Contains(found.Dirs, "z") {
		t.Errorf("got %+v", found)
	}
}

func TestBesideScript(t *testing.T) {
	for source, want := range map[string]bool{
		`Path(__file__).resolve().parent / "r"`:             true,
		"H = dirname(abspath(__file__))\njoin(H, 'r', 'x')": true,
		"H = dirname(__file__)\nopen(f'{H}/r/x')":           true,
		"H = dirname(__file__)\nopen(H + '/r/x')":           true,
		"os.chdir(dirname(__file__))":                       true,
		"H = dirname(__file__)\njoin(H, 'd')\nopen('r/x')":  false,
		"N = Path(__file__).stem\nopen(f'r/{N}.txt', 'w')":  false,
	} {
		if got := scriptdirs.Read([][]byte{[]byte(source)}, nil).BesideScript("r/x"); got != want {
			t.Errorf("%s: got %t", source, got)
		}
	}
}
