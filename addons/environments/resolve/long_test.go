package resolve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
)

var long = flag.Bool("long", false, "run the tests that need uv, micromamba, PyPI and conda-forge")

// fixture is a project directory with an empty cache of resolutions.
type fixture struct {
	*testing.T
	dir     string
	box     *tools.Box
	options Options
}

func newFixture(t *testing.T) *fixture {
	if !*long {
		t.Skip("needs -long")
	}
	f := &fixture{t, t.TempDir(), &tools.Box{Dir: t.TempDir()}, Options{Base: []string{"sysroot_linux-64=2.34", "libgcc"}}}
	// Installing interpreters is slow, so all tests share them.
	shared := userdir.Work("test-tools")
	f.check(errors.Join(os.MkdirAll(shared, 0o700), os.Symlink(shared, filepath.Join(f.box.Dir, "tools"))))
	return f
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) try(name, text string) (*Result, error) {
	f.Helper()
	spec, err := requirements.Read(f.Context(), write(f.T, f.dir, name, text))
	f.check(err)
	return Resolve(f.Context(), withSettings(f.T, f.box), spec, f.options)
}

// expect resolves a file. The packages and notes, or the error, must match each pattern, except those starting with !.
func (f *fixture) expect(name, text string, patterns ...string) *Result {
	f.Helper()
	result, err := f.try(name, text)
	got := fmt.Sprint("error: ", err)
	if err == nil {
		got = strings.Join(result.Notes, "\n")
		for _, p := range result.Lock.All() {
			got += strings.TrimRight(" "+p.File+":"+p.Replaces+p.Private, ":")
		}
	} else {
		f.Log(got)
	}
	for _, pattern := range patterns {
		pattern, unwanted := strings.CutPrefix(pattern, "!")
		if regexp.MustCompile(pattern).MatchString(got) == unwanted {
			f.Fatalf("got %s\nwant a match of %s to be %t", got, pattern, !unwanted)
		}
	}
	return result
}

func TestFiles(t *testing.T) {
	const windowsExport = "channels: [defaults]\r\ndependencies:\r\n- python=3.9.12=h6244533_0\r\n- numpy=1.21.5=py39h7a0a035_1\r\n- numpy-base=1.21.5=py39hca35cd5_1\r\n" +
		"- six=1.16.99=pyhd3eb1b0_1\r\n- openssl=1.1.1n=h2bbff1b_0\r\n- vc=14.2=h21ff451_1\r\nprefix: C:\\Users\\ada\r\n"
	for _, c := range [][]string{
		{"old.txt", "matplotlib==3.3.3", "Using Python 3.9, .* matplotlib"},
		{"oldnumpy.txt", "matplotlib==3.3.3\nnumpy<1.20", "numpy-1.19"},
		{"unknown.txt", "sheaf-no-such-package", "sheaf-no-such-package does not exist.*spelling"},
		{"version.txt", "python==3.13\nsix==99", "six==99 does not exist"},
		{"conflict.txt", "requests==2.32.3\nidna==2.0", "packages conflict", "idna"},
		{"oldconflict.txt", "python>=3.11,<3.14\nmatplotlib==3.6.1\nseaborn==0.12.1", "packages conflict", "seaborn"},
		{"nowheel.txt", "python==3.13\nmatplotlib==3.3.3", "matplotlib==3.3.3 has no wheel for Python 3.13"},
		{"compiler.txt", "python==3.13\nlru-dict==1.1.6", "has no wheel", "environment.yml"},
		{"noproject.txt", "-e .", "no pyproject.toml or setup.py"},
		{"fromconda.txt", "pycosat", `pycosat\S*conda`, "because it has no wheel"},
		{"hash.txt", "six==1.16.0 --hash=sha256:" + strings.Repeat("0", 64), "required checksum"},
		{"torch.txt", "torch", `pytorch-[\d.]+-cpu_generic`, "for the CPU from conda-forge", "!cuda|nvidia", `!torch\S*whl`},
		{"oldtorch.txt", "torch==2.0.1+cu118", "no suitable CPU build of torch==2.0.1", "loosen the version"},
		{"loosetorch.txt", "torch==2.0.*", "pytorch-2.0.0-cpu"},
		{"mkltorch.yml", "dependencies: [pytorch, mkl]", "cpu_mkl", "packages use MKL"},
		{"r.yml", "dependencies: [r-base]", " r-base-", "! python-3"},
		{"pip.yml", "dependencies: [six=1.16, idna, pip: [requests, six==1.17.0]]", `six-1.17.0\S*whl:six`, `!idna\S*whl`},
		{"unknown.yml", "dependencies: [sheaf-no-such-package]", "no matching version of sheaf-no-such-package"},
		{"windows.yml", windowsExport, "python-3.9.12", "numpy-1.21.5", `six 1.16.0 \(not 1.16.99\)`},
	} {
		t.Run(c[0], func(t *testing.T) { newFixture(t).expect(c[0], c[1], c[2:]...) })
	}
}

func TestPlainConflictTriesOnePython(t *testing.T) {
	f := newFixture(t)
	f.box.Progress = func(step string) {
		if strings.HasPrefix(step, "Trying Python") {
			t.Error(step)
		}
	}
	f.expect("r.txt", "six==1.4.0\npython-dateutil==2.9.0", "packages conflict") // this six has no wheel
}

func TestPreferencesAndCache(t *testing.T) {
	f := newFixture(t)
	const project = "[project]\ndependencies = ['six', 'idna']"
	write(t, f.dir, "uv.lock", "[[package]]\nname = 'idna'\nversion = '3.7'")
	f.options.Python, f.options.Prefer = "3.12", map[string]string{"Six": "1.15.0", "tqdm": "4.66.0"}
	first := f.expect("pyproject.toml", project, "python-3.12", "six-1.15.0", "idna-3.7", "uv.lock", "!tqdm")
	var steps []string
	f.box.Progress = func(step string) { steps = append(steps, step) }
	second := f.expect("pyproject.toml", project, "uv.lock")
	cached := len(steps) == 0
	f.options.Refresh = true
	third := f.expect("pyproject.toml", project, "uv.lock")
	if !cached || len(steps) == 0 || !reflect.DeepEqual(first.Lock, second.Lock) {
		t.Errorf("got %+v, %+v and %+v", first, second, third)
	}
}

// A function prefers its caller's Python, because its pickled code runs in no other.
func TestScriptsAndFunctionsShareVersions(t *testing.T) {
	f := newFixture(t)
	write(t, f.dir, "function/.python-version", "3.12")
	f.options.Prefer = map[string]string{"six": "1.15.0"}
	function := f.expect("function/r.txt", "six", "python-3.12", "six-1.15.0")
	f.options.Prefer = nil
	if script := f.expect("script/r.txt", "six"); !bytes.Equal(script.Lock.Encode(), function.Lock.Encode()) {
		t.Errorf("got %s\nwant %s", script.Lock.Encode(), function.Lock.Encode())
	}
	write(t, f.dir, "function/.python-version", "3.13")
	f.expect("function/r.txt", "six", "python-3.13")
}

func TestRecordedLockIsRebuiltElsewhere(t *testing.T) {
	recorded := newFixture(t).expect("r.txt", "docopt==0.6.2\nsix", "docopt-0.6.2-py3-none-any.whl", "!whl:").Lock.Encode()
	elsewhere := newFixture(t)
	elsewhere.expect("lock.json", string(recorded), "SHEAF_TRUST_LOCK")
	elsewhere.options.TrustLock = true
	restored := elsewhere.expect("lock.json", string(recorded), "!error", "!whl:").Lock.Encode()
	if !bytes.Equal(recorded, restored) {
		t.Errorf("recorded %s\nrestored %s", recorded, restored)
	}
}

func TestLocalProject(t *testing.T) {
	f := newFixture(t)
	write(t, f.dir, "pyproject.toml", "[project]\nname = 'lab'\nversion = '1'\ndependencies = ['six']")
	write(t, f.dir, "src/lab/__init__.py", "")
	checksum := func() string {
		return f.expect("r.txt", "-e .", "whl:"+regexp.QuoteMeta(f.dir), "six-").Lock.Wheels[0].SHA256
	}
	original := checksum()
	module := write(t, f.dir, "src/lab/new.py", "")
	edited := checksum()
	f.check(os.Remove(module))
	reverted := checksum()
	if edited == original || reverted != original || fsutil.Exists(filepath.Join(f.dir, "build")) {
		t.Errorf("the checksums were %s, %s and %s, or the build left files", original, edited, reverted)
	}
}

func TestEditedOverride(t *testing.T) {
	f := newFixture(t)
	var checksums []string
	for _, code := range []string{"old", "edited"} {
		files := wheelFiles{"lab.py": []byte(code), "lab-1.dist-info/METADATA": []byte("Metadata-Version: 2.1\nName: lab\nVersion: 1\n")}
		files["lab-1.dist-info/WHEEL"], files["lab-1.dist-info/RECORD"] = nil, nil
		files.normalize()
		wheel, err := files.zip()
		f.check(err)
		write(t, f.dir, "lab-1-py3-none-any.whl", string(wheel))
		result := f.expect("pyproject.toml", "project.dependencies = ['lab']\ntool.uv.override-dependencies = ['lab @ lab-1-py3-none-any.whl']", "!error")
		checksums = append(checksums, result.Lock.Wheels[0].SHA256)
	}
	if checksums[0] == checksums[1] {
		t.Error("the edit was ignored")
	}
}

func TestGitPasswordIsNotAnArgument(t *testing.T) {
	f := newFixture(t)
	write(t, f.dir, "pyproject.toml", "[project]\nname = 'lab'\nversion = '1'")
	for _, args := range []string{"init", "add .", "-c user.name=Ada -c user.email=ada@lab.example commit -m first", "update-server-info"} {
		_, err := withSettings(t, f.box).Git(t.Context(), tools.Command{Dir: f.dir, Args: strings.Fields(args)})
		f.check(err)
	}
	_, address := privateServer(t, f.dir)
	trace := filepath.Join(f.dir, "trace")
	t.Setenv("GIT_TRACE", trace)
	f.options.Refresh = true
	source := "lab @ git+" + address + "/.git"
	unused := "\nother @ git+" + strings.Replace(address, "s3cret", "wrong", 1) + "/other ; os_name == 'nt'"
	for _, text := range []string{source + unused, strings.Replace(source, "ada:", "", 1), source + " ; os_name == 'posix'"} {
		f.expect("r.txt", text, `lab-1\S*whl:git`, "!s3cret")
	}
	write(t, f.dir, "app/pyproject.toml", "[project]\nname = 'app'\nversion = '1'\ndependencies = ['"+source+"']")
	f.expect("r.txt", "./app", "credentials in its URL", "!s3cret")
	commands, err := os.ReadFile(trace)
	if err != nil || bytes.Contains(commands, []byte("s3cret")) {
		t.Errorf("got %v, and the commands:\n%s", err, commands)
	}
}

func TestGitRepository(t *testing.T) {
	f := newFixture(t)
	write(t, f.dir, "sub/pyproject.toml", "[project]\nname = 'lab'\nversion = '1'")
	for _, args := range []string{"init", "add .", "-c user.name=Ada -c user.email=ada@lab.example commit -m first", "tag v1"} {
		_, err := withSettings(t, f.box).Git(t.Context(), tools.Command{Dir: f.dir, Args: strings.Fields(args)})
		f.check(err)
	}
	f.expect("r.txt", "-e git+"+index.ToURL(f.dir)+"@v1#egg=lab&subdirectory=sub", `lab-1\S*whl:git`)
}

// privateServer serves a directory to those who know the password, and returns a URL that includes it.
func privateServer(t *testing.T, dir string) (*httptest.Server, string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); cmp.Or(password, user) != "s3cret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="lab"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		http.FileServer(http.Dir(dir)).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server, strings.Replace(server.URL, "//", "//ada:s3cret@", 1)
}

func (f *fixture) expectNoStoredPassword() {
	files, _ := filepath.Glob(filepath.Join(f.box.Dir, "*/*.json"))
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil || bytes.Contains(content, []byte("s3cret")) {
			f.Errorf("%s: %v\n%s", file, err, content)
		}
	}
}

func TestPrivateIndex(t *testing.T) {
	f := newFixture(t)
	f.check(os.Mkdir(filepath.Join(f.dir, "lab"), 0o700))
	_, err := distribution{name: "lab", version: "1"}.writePlaceholder(filepath.Join(f.dir, "lab"))
	f.check(err)
	server, address := privateServer(t, f.dir)
	t.Setenv("PIP_CONFIG_FILE", write(t, f.dir, "pip.conf", "[global]\nindex-url = "+address))
	t.Setenv("UV_HTTP_RETRIES", "0")
	recorded := f.expect("r.txt", "lab", "whl:"+server.URL, "!s3cret").Lock.Encode()
	f.expectNoStoredPassword()
	f.check(os.RemoveAll(filepath.Join(f.box.Dir, "archives")))
	f.box = &tools.Box{Dir: f.box.Dir}
	f.expect("r.txt", "lab", "were chosen again")
	newFixture(t).expect("lock.json", string(recorded), "whl:a private source")
	f.expect("r.txt", "other\n-i "+strings.Replace(address, "s3cret", "s3cret2", 1), tools.ErrLogin.Error(), "!s3cret")
	server.Close()
	f.expect("r.txt", "lab", "whl:"+server.URL)
	f.expect("r.txt", "other", tools.ErrNetwork.Error(), "!s3cret")
}

func TestNamedIndexInUVConfig(t *testing.T) {
	f := newFixture(t)
	f.check(os.Mkdir(filepath.Join(f.dir, "lab"), 0o700))
	_, err := distribution{name: "lab", version: "1"}.writePlaceholder(filepath.Join(f.dir, "lab"))
	f.check(err)
	server, _ := privateServer(t, f.dir)
	write(t, f.dir, "uv/uv.toml", "pip.universal = true\n[[index]]\nname = 'lab'\nurl = '"+server.URL+"'")
	t.Setenv("XDG_CONFIG_HOME", f.dir)
	t.Setenv("UV_INDEX_LAB_USERNAME", "ada")
	t.Setenv("UV_INDEX_LAB_PASSWORD", "s3cret")
	f.expect("r.txt", "lab\nsix\ncolorama; os_name == 'nt'", "whl:"+server.URL, `six\S*whl$`, "!colorama")
}

func TestPackageTiedToIndex(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"six", "idna"} {
		f.check(os.Mkdir(filepath.Join(f.dir, name), 0o700))
		_, err := distribution{name: name, version: "0.0.7"}.writePlaceholder(filepath.Join(f.dir, name))
		f.check(err)
	}
	server, address := privateServer(t, f.dir)
	t.Setenv("UV_INDEX_LAB_USERNAME", "ada")
	t.Setenv("UV_INDEX_LAB_PASSWORD", "s3cret")
	const project = "project = {name = 'app', version = '1', dependencies = ['six', 'idna']}\n"
	const flat = project + "tool.uv.sources.six.index = 'here'\ntool.uv.index = [{name = 'here', url = 'six', format = 'flat', explicit = true}]"
	lab := "\n[[tool.uv.index]]\nname = 'lab'\nexplicit = true\nurl = '" + server.URL + "'"
	for _, text := range []string{
		project + "tool.uv.sources = {six.index = 'lab', idna = {index = 'lab', marker = 'os_name == \"nt\"'}}" + lab,
		flat,
		"[tool.poetry]\ndependencies = {idna.source = 'PyPI', six = '*'}\nsource = [{name = 'lab', url = '" + address + "'}]",
		"[tool.poetry]\ndependencies = {idna = '*', six.source = 'our lab'}\nsource = [{name = 'Our Lab', priority = 'explicit', url = '" + address + "'}]",
	} {
		f.expect("pyproject.toml", text, `six-0.0.7\S*whl:`, `idna-[1-9]`)
	}
	f.expect("pyproject.toml", "project.dependencies = ['tqdm']\ntool.uv.sources.tqdm.index = 'lab'"+lab, "error: .*tqdm")
	f.expect("pyproject.toml", project+"tool.uv.sources.six.index = 'misspelled'", "(?s)error: .*misspelled")
	f.expect("pyproject.toml", flat+"\ntool.uv.override-dependencies = ['six']", "cannot both override")

	_, err := distribution{name: "six", version: "1.17.0"}.writePlaceholder(filepath.Join(f.dir, "six"))
	f.check(err)
	f.expect("pyproject.toml", flat, `six-1.17.0\S*whl:`)
	write(t, f.dir, "app/pyproject.toml", project+"tool.uv.sources.six.index = 'lab'"+lab)
	f.expect("e.yml", "dependencies: [six=1.17.0, pip: [./app]]", "whl:six"+server.URL)
	f.expectNoStoredPassword()
}

func TestPackageTiedToChannel(t *testing.T) {
	f := newFixture(t)
	f.options.Base = nil
	write(t, f.dir, "t/s3cret/lab/noarch/repodata.json", "{}")
	write(t, f.dir, "t/s3cret/lab/linux-64/tzdata-1-0.tar.bz2", "archive")
	write(t, f.dir, "t/s3cret/lab/linux-64/repodata.json", `{"packages": {"tzdata-1-0.tar.bz2": {"name": "tzdata", "version": "1", "build": "0", "build_number": 0}}}`)
	server, address := privateServer(t, f.dir)
	lab := address + "/t/s3cret/lab"
	f.expect("e.yml", "channels: [conda-forge]\ndependencies: ['"+lab+"::tzdata']", "tzdata-1-0.tar.bz2:"+server.URL)
	f.check(os.Symlink("t/s3cret/lab", filepath.Join(f.dir, "local")))
	f.expect("e.yml", "channels: [conda-forge]\ndependencies: ['./local::tzdata']", "tzdata-1-0")
	f.expect("e.yml", "channels: ['"+lab+"']\ndependencies: ['conda-forge::tzdata>=2020']", "tzdata-20")
	f.expect("e.yml", "dependencies: ['"+lab+"::zlib']", "no matching version of zlib", "!s3cret")
	f.expect("list.txt", "@EXPLICIT\n"+lab+"/osx-64/jq-1.7.1-h1_0.conda", "jq-1.7.1", "Searched all channels")
	f.expect("list.txt", "@EXPLICIT\nhttps://conda.anaconda.org/conda-forge/win-64/jq-1.7.99-h1_0.conda", `jq 1.7\S* \(not 1.7.99\)`)
}

func TestPrivateChannelIgnoresHost(t *testing.T) {
	f := newFixture(t)
	f.options.Base = nil
	write(t, f.dir, "t/s3cret/lab/noarch/repodata.json", "{}")
	write(t, f.dir, "t/s3cret/lab/linux-64/tool-1-cpu.tar.bz2", "archive")
	write(t, f.dir, "t/s3cret/lab/linux-64/repodata.json", `{"packages": {
		"tool-1-cpu.tar.bz2": {"name": "tool", "version": "1", "build": "cpu", "build_number": 0, "depends": ["__glibc ==2.28"]},
		"tool-2-gpu.tar.bz2": {"name": "tool", "version": "2", "build": "gpu", "build_number": 0, "depends": ["__cuda"]}}}`)
	t.Setenv("CONDA_OVERRIDE_CUDA", "12")
	t.Setenv("CONDA_SUBDIR", "osx-arm64")
	server, address := privateServer(t, f.dir)
	f.expect("e.yml", "channels: ['"+address+"/t/s3cret/lab']\ndependencies: [tool]", "tool-1-cpu.tar.bz2:"+server.URL)
	f.expectNoStoredPassword()
	server.Close()
	f.expect("e.yml", "channels: ['"+address+"/other']\ndependencies: [tool]", tools.ErrNetwork.Error(), "!s3cret")
}

func TestInterruptLeavesNothing(t *testing.T) {
	f := newFixture(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		interrupt()
		<-r.Context().Done()
	}))
	defer server.Close()
	spec := &requirements.Spec{}
	err := spec.AddPip(ctx, f.dir, []string{"lab", "-i " + server.URL})
	f.check(err)
	_, err = Resolve(ctx, withSettings(t, f.box), spec, f.options)
	left, _ := fs.Glob(os.DirFS(f.box.Dir), "[rs]*/*") // resolutions and scratch
	if !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("got %v, and the files %v", err, left)
	}
}

func TestTruncatedPythonIsInstalledAgain(t *testing.T) {
	f := newFixture(t)
	f.box.Dir = t.TempDir()
	write(t, f.box.Dir, "tools/python-3.13/.complete", "")
	write(t, f.box.Dir, "tools/python-3.13/bin/python", "")
	python, err := withSettings(t, f.box).Python(t.Context(), "3.13")
	f.check(err)
	f.check(exec.CommandContext(t.Context(), python, "-c", "").Run())
}

func TestMachineWithoutTools(t *testing.T) {
	f := newFixture(t)
	f.box.Dir = t.TempDir()
	t.Setenv("PATH", t.TempDir())
	t.Setenv("MAMBA_EXE", "")
	f.expect("r.txt", "six", `six\S*whl`)
}
