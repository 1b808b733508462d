package requirements

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"

	"github.com/sheafgrid/sheaf/addons/environments/index"
)

// read writes pairs of names and contents to a directory, and describes the result of reading the first file.
func read(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for pair := range slices.Chunk(files, 2) {
		path := filepath.Join(dir, pair[0])
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(pair[1]), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := Read(t.Context(), filepath.Join(dir, files[0]))
	if err != nil {
		return "error: " + err.Error()
	}
	text := fmt.Sprintf("pip%v conda%v constraints%v channels%v indexes%v python[%s] preferred[%s] exported=%t torch=%t %v %v",
		s.Pip, s.Conda, s.Constraints, s.Channels, s.Indexes.Indexes, s.Python, s.PreferredPython, s.Exported, s.TorchIndex, s.Locked, s.Notes)
	text += fmt.Sprintf(" hashed=%t before[%s] formats%v checksums%v archives%v", s.Hashed, s.Before, s.Indexes.Formats, s.Checksums, len(s.Archives))
	return strings.ReplaceAll(text, index.ToURL(dir), ".")
}

var formats = map[string]struct{ files, want []string }{
	"pip syntax": {
		[]string{"r.txt", "NumPy >= 1.2, <3 # why\nDask[array, bag]; os_name == 'posix'\nsix==1.0 \\\n --hash=sha256:" + strings.Repeat("a", 64), ".python-version", "3.11.4\n"},
		[]string{"pip[numpy>=1.2,<3 dask[array,bag] ; os_name == 'posix' six==1.0]", "preferred[3.11]"},
	},
	"safety options": {
		[]string{"r.txt", "-r more.txt\n--no-binary=a", "more.txt", "--only-binary :all:\na==1 --hash sha512:" + strings.Repeat("A", 128)},
		[]string{"pip[a==1]", "hashed=true", "formats[{only-binary :all:} {no-binary a}]"},
	},
	"settings of the workspace": {
		[]string{"a/pyproject.toml", "project.name = 'a'\ntool.uv.package = false", "pyproject.toml", "tool.uv.workspace.members = ['a']", "uv.toml", "no-build = true"},
		[]string{"formats[{no-build :all:}]"},
	},
	"password that resembles a variable": {[]string{"r.txt", "-i https://ada:a${b@lab.example\na"}, []string{"pip[a]"}},
	"settings of the enclosing project": {
		[]string{"job/r.txt", "a", "pyproject.toml", "[tool.uv]\nno-build = true\nexclude-newer = '2024-01-01'"},
		[]string{"before[2024-01-01] formats[{no-build :all:}]"},
	},
	"checksums of uv": {
		[]string{"pyproject.toml", "project.dependencies=['a']", "uv.lock", "[[package]]\nname='a'\nversion='1'\nsdist.hash='sha256:1'\nwheels=[{hash='sha256:2'}]\n" +
			"[[package]]\nname='b'\nversion='1'\nsource.url='https://lab.example/b.zip'\nsdist.hash='sha256:3'"},
		[]string{"checksumsmap[a==1:[sha256:2 sha256:1] b:[sha256:3]]"},
	},
	"checksums of Poetry": {
		[]string{"pyproject.toml", "tool.poetry.dependencies.a='*'", "poetry.lock", "[[package]]\nname='a'\nversion='1'\nfiles=[{hash='sha256:1'}]\n" +
			"[[package]]\nname='B'\nversion='2'\nsource={type='legacy',url='https://lab.example'}\n[metadata.files]\nB=[{hash='sha256:2'}]"},
		[]string{"map[a==1:[sha256:1] b==2:[sha256:2]]"},
	},
	"pylock.toml": {
		[]string{"pylock.toml", `lock-version='1.0'
			requires-python='>=3.10'
			default-groups=['default']
			packages=[{name='A',version='1',wheels=[{path='a.whl',hashes.sha256='1'}],marker="'default' in dependency_groups"},
				{name='b',version='2',sdist={url='https://lab.example/b.zip'},marker='"docs" in extras'},
				{name='c',vcs={url='https://lab.example/c',commit-id='1f'}}, {name='d',directory.path='d'}]`, "d/x", ""},
		[]string{"pip[a==1 ; sys_platform == 'linux' b==2 ; sys_platform != 'linux' c @ git+https://lab.example/c@1f d @ ./d]", "python[>=3.10]", "archives2"},
	},
	"pixi beside a project": {[]string{"pyproject.toml", "project.dependencies=['a']\ntool.pixi.dependencies.b='*'"}, []string{"pip[a]", "Ignored [tool.pixi]"}},
	"magma":                 {[]string{"e.yml", "dependencies: [magma, magma-cuda118, libmagma_sparse, magmatic, pip: [magma, magma-seismic]]"}, []string{"pip[magma magma-seismic] conda[magmatic]"}},
	"rarer forms of conda": {
		[]string{"e.yml", "dependencies:\n- python=3.9*\n- sel(linux): a=1\n- sel(osx): b\n- sel(unix): c\n- d[version='>=1',md5=1f,channel=lab]\n- e (>=1,<2)|3"},
		[]string{"conda[a 1.* c d >=1[md5=1f] e (>=1,<2)|3]", "channels[lab]", "python[==3.9.*]"},
	},
	"UTF-16":           {[]string{"r.txt", "\xff\xfea\x00\r\x00\n\x00b\x00\r\x00\n\x00"}, []string{"pip[a b]"}},
	"UTF-8 with a BOM": {[]string{"r.txt", "\ufeffa\r\nb\r\n"}, []string{"pip[a b]"}},
	"Windows-1252":     {[]string{"r.txt", "# M\xfcller\r\na\r\n"}, []string{"pip[a]"}},
	"includes": {
		[]string{"r.txt", "-r sub\\more.txt\n-e .[fast]\n-i https://lab.example", "sub/more.txt", "a\n-rmore.txt\n-c ../c.txt", "c.txt", "b<2"},
		[]string{"pip[a [fast] @ .]", "constraints[b<2]", "https://lab.example true"},
	},
	"pip freeze": {
		[]string{"r.txt", "numpy @ file:///C:/b/abs_5/croot/numpy_1708638617955/work/dist/numpy-1.26.4-cp311-cp311-win_amd64.whl#sha256=1\n" +
			"six @ file:///tmp/build/80754af9/six_1644875935023/work\npywin32==306\nappnope==0.1\npkg_resources==0.0.0\n-e git+https://lab.example/x@1f#egg=X"},
		[]string{"pip[numpy==1.26.4 six x @ git+https://lab.example/x@1f#egg=X]", "macOS: pywin32, appnope.", "version: numpy, six."},
	},
	"parts of Anaconda": {[]string{"e.yml", "dependencies: [pycosat, mkl_fft=1.3.1]"}, []string{"conda[pycosat]", "Anaconda: mkl_fft."}},
	"pip list":          {[]string{"r.txt", "Package Version\n------- -------\nnumpy   2.1.3\n"}, []string{"pip[numpy==2.1.3]"}},
	"modules":           {[]string{"r.txt", "sklearn==0.0\nos\nrandom\npython==3.9"}, []string{"pip[scikit-learn]", "Python: os, random.", "python[==3.9.*]"}},
	"CUDA": {
		[]string{"r.txt", "torch==2.5.1+cu121 --index-url https://download.pytorch.org/whl/cu121\nnvidia-cublas-cu12==12.1\ntriton\njax[cuda12]"},
		[]string{"pip[torch==2.5.1 jax]", "indexes[]", "torch=true"},
	},
	"script": {
		[]string{"s.py", "# /// script\r\n# requires-python = '>=3.11'\r\n# dependencies = [\r\n#  'a<2',\r\n# ]\r\n# ///\r\nimport a"},
		[]string{"pip[a<2]", "python[>=3.11]"},
	},
	"uv project": {
		[]string{
			"pyproject.toml", "[build-system]\nrequires=[]\n[project]\nname='my-lab'\ndependencies=['a','b']\n[tool.uv.sources]\nb={git='https://lab.example/b',tag='v1'}", "src/my_lab/x.py", "",
			"uv.lock", "[[package]]\nname='a'\nversion='1.2'\n[[package]]\nname='b'\nsource={git='https://lab.example/b?tag=v1#1f'}",
		},
		[]string{"pip[my-lab @ . a b b @ git+https://lab.example/b@1f]", "a:[1.2]"},
	},
	"Poetry": {
		[]string{"pyproject.toml", "[tool.poetry.dependencies]\npython='^3.9'\na='^0.2.3'\nb={version='~1.2',extras=['x','y']}\nc='*'\nd={version='1',optional=true}\ne=[{version='1.0',python='<3.10'}]"},
		[]string{"pip[a>=0.2.3,<0.3 b[x,y]>=1.2,<1.3 c e==1.0 ; python_version < '3.10']", "python[>=3.9,<4]"},
	},
	"local dependencies": {
		[]string{"r.txt", "-e .", "pyproject.toml", "[project]\ndependencies=['a @ {root:uri}/a']", "a/pyproject.toml", "[tool.poetry.dependencies]\nb={path='../b'}\nc='1'", "b/x", ""},
		[]string{"pip[. a @ ./a b @ ./b]"},
	},
	"local dependencies of extras": {
		[]string{"r.txt", "-e .[Sim]", "pyproject.toml", "[project.optional-dependencies]\nsim=['a']\ndocs=['b']\n[tool.uv.sources]\na={path='a'}\nb={path='b'}", "a/x", ""},
		[]string{"pip[[Sim] @ . a @ ./a]"},
	},
	"extras of a Poetry project": {
		[]string{"r.txt", "-e .[sim]", "pyproject.toml", "[tool.poetry.dependencies]\na={path='a',optional=true}\nb={path='b',optional=true}\n[tool.poetry.extras]\nsim=['A']", "a/x", ""},
		[]string{"pip[[sim] @ . a @ ./a]"},
	},
	"extras that include other extras": {
		[]string{"r.txt", "-e .[all]", "pyproject.toml", "project.name='lab'\nproject.optional-dependencies={all=['lab[sim]'],sim=['a']}\ntool.uv.sources.a.path='a'", "a/x", ""},
		[]string{"a @ ./a]"},
	},
	"uv workspace": {
		[]string{
			"apps/app/pyproject.toml", "project={name='app',dependencies=['a[fast]']}",
			"pyproject.toml", "[tool.uv]\nworkspace.members=['apps/*','./libs/**']\nsources={a.workspace=true,b.path='b'}\nconstraint-dependencies=['c<2']", "b/x", "",
			"libs/deep/first/pyproject.toml", "project={name='A',optional-dependencies.fast=['b']}", "uv.lock", "[[package]]\nname='c'\nversion='1.2'",
		},
		[]string{"a[fast] @ ./libs/deep/first b @ ./b]", "constraints[c<2]", "c:[1.2]"},
	},
	"excluded from a workspace": {
		[]string{"r.txt", "-e app", "app/pyproject.toml", "project={name='app',dependencies=['b']}", "pyproject.toml", "[tool.uv]\nworkspace={members=['*'],exclude=['app']}\nsources.b.path='b'"},
		[]string{"pip[./app]"},
	},
	"invalid root of a workspace": {
		[]string{"app/pyproject.toml", "project.dependencies=['a']", "pyproject.toml", "[tool.uv]\nworkspace.members=['app']\nconstraint-dependencies='a<2'"},
		[]string{"invalid TOML"},
	},
	"below an unrelated project": {[]string{"job/pyproject.toml", "project.dependencies=['a']", "pyproject.toml", "{% template %}"}, []string{"pip[a]", "cannot be read"}},
	"sources for extras": {
		[]string{"r.txt", "-e .[cpu]", "pyproject.toml", "project.optional-dependencies={cpu=['a'],gpu=['a']}\ntool.uv.sources.a=[{path='c',extra='cpu'},{path='g',extra='gpu'},{path='d',group='dev'}]", "c/x", ""},
		[]string{"pip[[cpu] @ . a @ ./c]"},
	},
	"Poetry 2": {
		[]string{"r.txt", "-e .", "pyproject.toml", "project={dependencies=['a; os_name==\"nt\"'],optional-dependencies.gpu=['b']}\ntool.poetry.dependencies={a.path='a',b.source='lab'}", "a/x", ""},
		[]string{`pip[. a @ ./a ; os_name=="nt"]`},
	},
	"conda's path with a marker": {
		[]string{"r.txt", "six @ file:///croot/six_1644875935023/work ; os_name==\"posix\""},
		[]string{`pip[six ; os_name=="posix"]`},
	},
	"metadata that only its builder reads": {
		[]string{"pyproject.toml", "build-system={}\ntool.flit.metadata.requires=['toml']"},
		[]string{"pip[.]"},
	},
	"only settings for tools": {[]string{"pyproject.toml", "[tool.ruff]"}, []string{"pip[]", "no dependencies"}},
	"rarer forms of PEP 508": {
		[]string{"pyproject.toml", "project={requires-python='===3.12.1',dependencies=['a ( >=1 , <2 )','b===nightly','c>=V1 ,','d ()']}"},
		[]string{"pip[a>=1,<2 b===nightly c>=V1 d]", "python[==3.12.1]"},
	},
	"Hatch's parent directory": {[]string{"app/pyproject.toml", "project.dependencies=['a @ {root:parent:uri}/a']", "a/x", ""}, []string{"pip[a @ ./a]"}},
	"Poetry's file":            {[]string{"pyproject.toml", "tool.poetry.dependencies.a.file='a.whl'", "a.whl", ""}, []string{"pip[a @ ./a.whl]"}},
	"package with another name": {
		[]string{"pyproject.toml", "build-system={}\nproject.name='lab-server'\ntool.hatch.build.targets.wheel.packages=['lab']"},
		[]string{"pip[lab-server @ .]"},
	},
	"project that may be a package": {[]string{"pyproject.toml", "build-system={}\nproject.name='paper'", "model/__init__.py", ""}, []string{"pip[]", "package = true"}},
	"semicolons in URLs": {
		[]string{"r.txt", "a @ https://ada:x;y=z@lab.example/a.zip\nb @ https://ada:x;y@lab.example/b.zip;os_name=='nt'"},
		[]string{"pip[a @ https://ada:x;y=z@lab.example/a.zip b @ https://ada:x;y@lab.example/b.zip ; os_name=='nt']"},
	},
	"another build of Python": {[]string{"e.yml", "dependencies: ['conda-forge/osx-64::python=3.13=*_cp313t']"}, []string{"channels[conda-forge]", "standard CPython"}},
	"settings beside a lock": {
		[]string{
			"sheaf.lock", `{"sheaf_lock": 1, "conda": [{"name": "a", "version": "1", "file": "a.conda", "sha256": "` + strings.Repeat("a", 64) + `"}]}`,
			"uv.toml", "index-url = 'https://lab.example'",
		},
		[]string{"indexes[]"},
	},
	"conda": {
		[]string{"e.yml", "dependencies:\n- python=3.11\n- numpy = 1.26\n- lab::tool >=1, <2\n- libblas=*=*mkl\n- r-base\n- pip:\n  - -r r.txt", "r.txt", "a"},
		[]string{"pip[a] conda[numpy 1.26.* tool >=1,<2 libblas * *mkl r-base]", "channels[lab]", "python[==3.11.*]", "exported=false"},
	},
	"conda env export": {
		[]string{"e.yml", "channels: [defaults]\ndependencies:\n- python=3.9.7=h6244533_1\n- numpy=1.21.2=py39hfca59bb_0\n- vc=14.2=h21ff451_1\n- libcxx=12.0.0=h2f01273_0\nprefix: C:\\Users\\ada"},
		[]string{"conda[numpy 1.21.2 py39hfca59bb_0]", "channels[conda-forge]", "python[==3.9.7]", "exported=true", "channels: defaults."},
	},
	"conda list --export":   {[]string{"r.txt", "# platform: osx-64\nopenssl=1.1.1l=h9ed2024_0\ntqdm=4.62.3=pypi_0"}, []string{"pip[tqdm==4.62.3] conda[openssl 1.1.1l h9ed2024_0]"}},
	"conda list --explicit": {[]string{"r.txt", "@EXPLICIT\nhttps://conda.anaconda.org/conda-forge/win-64/r-base-4.4.1-h1_2.conda#ab"}, []string{"conda[r-base 4.4.1 h1_2]", "channels[conda-forge]"}},
}

func TestFormats(t *testing.T) {
	for name, c := range formats {
		got := read(t, c.files...)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s\nwant %s", name, got, want)
			}
		}
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"r.txt", "a\nnumpy=1.2", `r.txt:2: "numpy=1.2" is not a valid requirement; write numpy==1.2`},
		{"r.txt", "pip install https://ada:secret@lab.example/x", "one package per line"},
		{"r.txt", "-r gone.txt", "gone.txt: file does not exist"},
		{"r.txt", `-e c:\gone`, "r.txt:1: c:"},
		{"r.txt", "-e ../gone", "correct the path"},
		{"r.txt", "lab @ file:///home/nobody/lab", "correct the path"},
		{"r.txt", "-i https://${SHEAF_UNSET}@lab.example", "SHEAF_UNSET is not set"},
		{"r.txt", "--target=x", "--target is not supported"},
		{"s.py", "print(1)", ErrNoHeader.Error()},
		{"s.py", "# /// script\nprint(1)", "not closed"},
		{"s.py", "\n# /// script\n# dependencies = [a]\n# ///", "line 3"},
		{"pyproject.toml", "project.dependencies=['a']\ntool.uv.sources.a.workspace=true", "a is not a member"},
		{"e.yml", "program: x", "expected a conda environment"},
		{"e.yml", "dependencies:\n- --offline", "line 2"},
		{"sheaf.lock", "-e .", "the lock is damaged"},
		{"sheaf.lock", "# /// script\n# ///", "the lock is damaged"},
		{"uv.lock", "", "name the pyproject.toml"},
		{"r.txt", "a --hash=md5:" + strings.Repeat("a", 32), "not a valid hash"},
		{"r.txt", "a\n--hash=sha256:" + strings.Repeat("a", 64), "--hash has no package"},
		{"pylock.toml", "lock-version='2.0'", "only version 1"},
		{"pixi.toml", "[dependencies]", "pixi workspace export"},
		{"pyproject.toml", "tool.pixi.dependencies.a='*'", "[tool.pixi]"},
		{"renv.lock", "{}", "renv's lock"},
	} {
		got := read(t, c.file, c.text)
		if !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%q: got %s\nwant %s", c.text, got, c.want)
		}
	}
}

func TestAddingKeepsTorchIndex(t *testing.T) {
	s := Spec{TorchIndex: true}
	err := s.AddPip(t.Context(), ".", []string{"six"})
	if err != nil || !s.TorchIndex {
		t.Errorf("got %+v, %v", s, err)
	}
}

// The job file of a Python function is in a temporary directory.
func TestSettingsOfTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.WriteFile("uv.toml", []byte("no-build = true"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	s, err := ForDir(t.Context(), t.TempDir())
	if err != nil || len(s.Indexes.Formats) != 1 {
		t.Errorf("got %+v, %v", s, err)
	}
	if got := read(t, "r.txt", "a"); !strings.Contains(got, "formats[{no-build :all:}]") {
		t.Errorf("got %s", got)
	}
}

func TestKnown(t *testing.T) {
	keys, err := toml.Decode(knownText, new(Knowledge))
	if unused := fmt.Sprint(keys.Undecoded()); err != nil || unused != "[reviewed]" {
		t.Errorf("got %v, and the unused keys %s", err, unused)
	}
}

func TestAllows(t *testing.T) {
	for specifier, want := range map[string]bool{
		"": true, ">=3.9,<4": true, "~=3.9": true, "==3.10.*": true, ">3.10": true, "<=3.10.2": true,
		"~=3.9.1": false, "!=3.10.*": false, "==3.10": false, "<3.10.2": false, "==3.10.2.post1": false,
	} {
		if Allows(specifier, "3.10.2") != want {
			t.Errorf("%q: want %t", specifier, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, name := range slices.Sorted(maps.Keys(formats)) {
		f.Add(formats[name].files[1])
	}
	dir := f.TempDir()
	absolutePath := regexp.MustCompile(`(-[rc]|[=\s"'])[/\\~]|\.\.`)
	f.Fuzz(func(t *testing.T, text string) {
		text = absolutePath.ReplaceAllString(text, "${1}_") // so that the input cannot include this machine's files
		for _, name := range []string{"r.txt", "s.py", "p.toml", "pylock.toml", "e.yml"} {
			r := newReader(filepath.Join(dir, name))
			err := r.parse(t.Context(), text)
			for _, m := range r.finish().Conda {
				if err == nil && (m.Name[0] == '-' || strings.Contains(m.String(), "\n")) {
					t.Fatalf("%q is not a single package", m)
				}
			}
		}
	})
}
