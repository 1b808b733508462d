package scriptdirs_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/lab/wine"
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

func read(t testing.TB, source string, values []string) *scriptdirs.Script {
	wine.Lacks(t, "python3")
	s := &cpython.Script{Name: "main.py", Files: cpython.Files{"main.py": []byte(source)}}
	if err := (cpython.Tools{}).AddModules(t.Context(), s, nil, nil); err != nil || s.Unread != nil {
		t.Fatal(err, s.Unread)
	}
	return scriptdirs.New(s.Paths, values)
}

func FuzzFind(f *testing.F) {
	s := search(f, "results/a/old", "results/1.txt", "results/.git/x", "run_1/.keep", "data/x", "private/Jane/x", "sent/x", "sent/new/.keep", "sent/raw/x", "sims/1.txt", "a.dat", "c.json")
	for line, want := range map[string]string{
		`open(f"./results/{d['i']}.txt", "w") # "private"`:             "[results] []",
		`open(f"results/{i}/x", mode="w")`:                             "[results results/a] []",
		`os.path.join(HERE, 'results', private)`:                       "[results] []",
		`f"run_{i}", f"{a}", f"p{x}", """private""", "a private word"`: "[run_1] []",
		`"run_%d/x" % i`:                                        "[run_1] []",
		`"run_" + str(i)`:                                       "[run_1] []",
		`pass | --to=run_1/{i}`:                                 "[run_1] []",
		`open("sent/x"); open("sent/new/x", "w")`:               "[sent sent/new] []",
		`os.makedirs("results", exist_ok=True)`:                 "[] []",
		"OUT = Path('results')\nOUT.mkdir()":                    "[] []",
		`os.mkdir(f"results/{i}"); open(f"results/{i}/x", "w")`: "[results] []",
		`p = Path("results") / str(i) / "x"; p.parent.mkdir(parents=True); p.write_text(t)`: "[] []",
		`os.makedirs(f"{a.out}/{i}"); open(f"{a.out}/{i}/x", "w") | --out results`:          "[] []",
		`out = os.listdir("data")`:                                                          "[] [data]",
		"D = 'data'\nR = 'results'\nos.listdir(D)":                                          "[results] [data]",
		"def count(d): return len(os.listdir(d))\nresult = count('data')":                   "[] [data]",
		`os.listdir(argv[1]) | results`:                                                     "[] [results]",
		`os.listdir(a); open(b + "/x", "w") | sent data results`:                            "[results] []",
		`glob(x) | --output data`:                                                           "[data] []",
		`len(os.listdir("sent/raw"))`:                                                       "[] [sent/raw]",
		`open("data/x").read() if os.path.isdir("data") else 5`:                             "[] [data data/x]",
		`print({"private": 3}); result = row["private"]; kind = "private"; open(name, "w")`: "[] []",
		`glob.glob("sent/x*"); np.savetxt(f"sims/{i}.txt", x)`:                              "[sims] []",
		`p = f"sims/{i}.txt"; os.path.exists(p); open(p, "w")`:                              "[sims] []",
		"def keep(d):\n with (Path(d) / 'x').open('w'): pass\nkeep('sims')":                 "[sims] []",
		`os.listdir(argv[1]); open(join(argv[2], "x"), "w") | sent sims`:                    "[sims] []",
		`os.listdir(argv[1]); open(join(argv[2], "x"), "w") | data results`:                 "[results] [data]",
		`if os.path.exists("c.json"): glob.glob("*.dat")`:                                   "[] [a.dat c.json]",
		`for name in ("a.dat", "c.json"): open(name)`:                                       "[] [a.dat c.json]",
		"if os.name == 'nt': open('a.dat')\nelse: open('c.json')":                           "[] [c.json]",
		"def f(): open(NAME)\ndef g(): NAME = 'c.json'\nNAME = 'a.dat'":                     "[] [a.dat]",
		`linecache.getline("a.dat", 1); Path("data").glob("*")`:                             "[] [a.dat data]",
	} {
		source, args, _ := strings.Cut(line, " | ")
		found := read(f, source, strings.Fields(args)).Find(s)
		if got := fmt.Sprint(found.Dirs, found.Unsent); got != want {
			f.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	f.Add([]byte(`open(f"{a}/{b}", "w"); f("results")`))
	f.Fuzz(func(t *testing.T, source []byte) {
		if dirs := read(t, string(source), nil).Find(s).Dirs; slices.Contains(dirs, "private") && !bytes.Contains(source, []byte("pri")) {
			t.Errorf("got %q", dirs)
		}
	})
}

func TestGuessesHideNoInputAndRevealNoName(t *testing.T) {
	s := search(t, "sent/x", "sent/1/x", "sent/2/x", "people/ann/x", "people/bob/x", "results/a.csv", "sims/1.txt", "runs/7/y")
	s.Inputs = append(s.Inputs, "sent/1/x")
	const count = "def count(d): return len(os.listdir(d))\ncount('sent')\n"
	for _, c := range [][2]string{
		{count + "count('people'); open(join(to, 'n.txt'), 'w')", "[people] [people]"},
		{count + "count('people'); open(join(to, name), 'w')", "[people] [people]"},
		{count + "def store(d): open(f'{d}/{i}.txt', 'w')\nstore('sims')", "[sims] []"},
		{"open(f'{d}/{who}/y', 'w'); f('people', 'ann')", "[people people/ann] []"},
		{"open(f'{d}/{i}/y', 'w'); f('runs'); f('sent')", "[runs runs/7] []"},
		{"glob('results/*.csv'); open(f'results/{i}.txt', 'w')", "[results] [results]"},
		{"glob('results/*.csv'); open(f'results/{i}.csv', 'w')", "[results] []"},
		{"def main(): save('sims')\ndef save(d): open(join(d, 'n'), 'w')", "[sims] []"},
		{"def load(d): pass\nnp.load('sims/1.txt')", "[] [sims/1.txt]"},
		{"def load(self): load('sims/1.txt')", "[] [sims/1.txt]"},
	} {
		found := read(t, c[0], nil).Find(s)
		if got := fmt.Sprint(found.Dirs, found.Unsent); got != c[1] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestOnlyPlausibleGlobsAreMissed(t *testing.T) {
	s := search(t, "data/notes.txt")
	for line, want := range map[string]string{
		"mode = 'data'\ntmp = mkdtemp()\nglob(join(tmp, '*.txt'))":         "[] [data]",
		"def count(d): glob(join(d, '*.txt'))\ncount('data')":              "[data] [data]",
		"glob(join(argv[1], '*.txt')) | data":                              "[data] [data]",
		"p.add_argument('--dir', default='data')\nglob(a.dir + '/*.txt')":  "[data] [data]",
		"p.add_argument('--mode', default='data')\nglob(a.dir + '/*.txt')": "[] [data]",
	} {
		source, args, _ := strings.Cut(line, " | ")
		found := read(t, source, strings.Fields(args)).Find(s)
		if got := fmt.Sprint(found.Missed, found.Unsent); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestFilesThatAScriptWouldGoOnWithoutAreFound(t *testing.T) {
	s := search(t, "cfg/steps1.txt", "c.json", "kept/old.txt", "sent/x")
	s.Named = []string{"kept"}
	for source, want := range map[string]string{
		`p = f"cfg/steps{n}.txt"; steps = open(p).read() if os.path.exists(p) else 10`: "[cfg]",
		"try: c = open('c.json').read()\nexcept (KeyError, OSError): c = ''":           "[c.json]",
		"try: names = os.listdir('cfg')\nexcept: names = []":                           "[cfg]",
		"try: c = open('c.json').read()\nexcept KeyError: c = ''":                      "[]",
		"if os.path.exists('c.json'): os.remove('c.json')":                             "[]",
		"try: f()\nexcept OSError: open('c.json')":                                     "[]",
		"if not os.path.exists('c.json'): open('c.json', 'w')":                         "[]",
		"os.path.exists('kept/old.txt'); os.path.exists('sent/x'); isfile('absent')":   "[]",
		"os.path.exists(argv[1]); os.path.exists(f'{name}')":                           "[]",
	} {
		if got := fmt.Sprint(read(t, source, nil).Find(s).Skipped); got != want {
			t.Errorf("%s: got %s, want %s", source, got, want)
		}
	}
}

func TestShallowDirectoriesComeFirst(t *testing.T) {
	files := []string{"z/.keep"}
	for i := range task.MaxDirs {
		files = append(files, fmt.Sprintf("a/%d/.keep", i))
	}
	found := read(t, `open(f"a/{i}/x", "w")`, []string{"z"}).Find(search(t, files...))
	if !found.Incomplete || len(found.Dirs) != task.MaxDirs || !slices.Contains(found.Dirs, "z") {
		t.Errorf("got %+v", found)
	}
}

func TestBesideScript(t *testing.T) {
	for source, want := range map[string]bool{
		`Path(__file__).resolve().parent / "r"`:              true,
		"H = dirname(abspath(__file__))\njoin(H, 'r', 'x')":  true,
		"H = dirname(__file__)\nopen(f'{H}/r/x')":            true,
		"H = dirname(__file__)\nopen(H + '/r/x')":            true,
		"H = dirname(__file__)\nopen(join(H, name), 'w')":    true,
		"open(dirname(__file__) + '/r/y'); open('r/x', 'w')": false,
		"open(dirname(__file__) + '/y', 'w'); plot('r/x')":   false,
		"os.chdir(dirname(__file__))":                        true,
		"H = dirname(__file__)\njoin(H, 'd')\nopen('r/x')":   false,
		"N = Path(__file__).stem\nopen(f'r/{N}.txt', 'w')":   false,
	} {
		if got := scriptdirs.BesideScript(read(t, source, nil).Paths)("r/x"); got != want {
			t.Errorf("%s: got %t", source, got)
		}
	}
}

func TestArgumentMayCompleteAnInputPath(t *testing.T) {
	s := search(t, "sim/gas.txt")
	s.Roots, s.Inputs = append(s.Roots, s.Roots[0]+"/sim"), []string{"sim/gas.txt"}
	if found := read(t, `open(name + ".txt")`, []string{"sim/gas"}).Find(s); found.Unsent != nil {
		t.Errorf("got %+v", found)
	}
}

func TestImportDirs(t *testing.T) {
	for source, want := range map[string]string{
		`path.append("../../games")`:                                                 "games",
		`sys.path.insert(0, dirname(dirname(abspath(__file__))))`:                    "a",
		`sys.path.append(os.path.join(os.path.dirname(__file__), os.pardir, "lib"))`: "a/lib",
		"ROOT = Path(__file__).parents[2]\nsys.path.insert(0, str(ROOT / 'src'))":    "src",
	} {
		got := scriptdirs.ImportDirs(read(t, source, nil).Paths, "a/b", "a/b")
		if !slices.Contains(got, filepath.FromSlash(want)) {
			t.Errorf("%s: got %q, want %s among them", source, got, want)
		}
	}
}
