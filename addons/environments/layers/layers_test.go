package layers

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments/archive"
	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

func sample(t *testing.T) *fixture {
	f := newFixture(t)
	f.conda("old", tree{"lib/python3.6/site-packages/stale.py": "1"})
	f.conda("pure", tree{
		"info/index.json": `{"noarch": "python"}`, "info/link.json": `{"noarch": {"entry_points": ["pure = pure:main"]}}`,
		"site-packages/pure.py": "pure", "site-packages/__pycache__/pure.pyc": "stale",
	})
	f.conda("python", tree{
		"bin/python": "-> python3", "bin/python3": "a" + placeholder + ":" + placeholder + "/lib\x00b",
		"etc/Case": placeholder + "/etc", "etc/case": "lower", "share/man/python.1": "manual", "info/licenses/LICENSE": "free",
	})
	f.wheel("tool", tree{
		"tool/__init__.py": "tool", "tool-1.data/scripts/run": "#!python\r\nrun", "tool-1.data/data/lib/libtool.so": "library",
		"tool-1.dist-info/RECORD":           "tool-1.data/data/lib/libtool.so,,\ntool-1.dist-info/direct_url.json,,\n",
		"tool-1.dist-info/METADATA":         "Requires-Dist: a @ git+https://me:secret@example.org/a@v1?private_token=secret\n",
		"tool-1.dist-info/direct_url.json":  "{}",
		"tool-1.dist-info/entry_points.txt": "[plugins]\nno = tool\n[console_scripts]\ntool = tool.cli:App.run [extra]\n",
	})
	f.lock.Wheels[0].Replaces = "old"
	return f
}

func TestInstallsPackages(t *testing.T) {
	img := sample(t).build()
	root := filepath.Join(unpack(t, img), image.RootName)
	for name, want := range (tree{
		"usr/bin/python":                          "a/opt/env:/opt/env/lib" + strings.Repeat("\x00", 21) + "b",
		"opt/env/etc/Case":                        "/opt/env/etc",
		"opt/env/etc/case":                        "lower",
		"opt/env/share/licenses/python/LICENSE":   "free",
		"opt/env/share/man/python.1":              "",
		"usr/lib64/libtool.so":                    "library",
		"bin/run":                                 "#!/opt/env/bin/python\nrun",
		"bin/tool":                                fmt.Sprintf(launcher, "tool.cli", "App", "App.run"),
		site + "pure.py":                          "pure",
		site + "stale.py":                         "",
		site + "__pycache__/pure.pyc":             "",
		site + "tool-1.dist-info/RECORD":          "../../../lib/libtool.so,,\n",
		site + "tool-1.dist-info/METADATA":        "Requires-Dist: a @ git+https://example.org/a@v1\n",
		site + "tool-1.dist-info/direct_url.json": "",
	}) {
		got, _ := os.ReadFile(filepath.Join(root, name))
		if string(got) != want {
			t.Errorf("%s contains %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]bool{"pure": true, "tool": true, "stale": false, "no": false} {
		if slices.Contains(img.Modules, name) != want || slices.Contains(img.Commands, name) != want {
			t.Errorf("%s: got the modules %v and the commands %v", name, img.Modules, img.Commands)
		}
	}
}

// A new compressor may change the digests too. Caches must not mix old and new parts.
func TestDigestsChangeOnlyWithFormat(t *testing.T) {
	f := sample(t)
	var text strings.Builder
	for i := range 50_000 {
		fmt.Fprintln(&text, i*i%9973)
	}
	f.wheel("numbers", tree{"numbers.txt": text.String()})
	img := f.build()
	got := fmt.Sprint(format, " ", task.Sum(fmt.Append(nil, img.Layers[:len(img.Layers)-1])).Short())
	if want := "2 26974cb026db"; got != want {
		t.Errorf("got %s, want %s; if the change is intended, increase format", got, want)
	}
}

func TestConcurrentAndCachedBuildsAgree(t *testing.T) {
	f := sample(t)
	var images [2]*Image
	var wg sync.WaitGroup
	for i := range images {
		wg.Go(func() { images[i] = must(f.try()) })
	}
	wg.Wait()
	cached := f.build()
	for _, img := range images {
		if !cached.Cached || !reflect.DeepEqual(img.imageRecord, cached.imageRecord) {
			t.Errorf("built %+v, but the cache gave %+v", img, cached)
		}
	}
}

func TestAddingAPackageRebuildsLittle(t *testing.T) {
	f := sample(t)
	before := f.build()
	f.downloads.Store(0)
	f.wheel("extra", tree{"extra.py": "1"})
	added := slices.DeleteFunc(f.build().Layers, func(l image.Layer) bool { return slices.Contains(before.Layers, l) })
	if len(added) != 2 || f.downloads.Load() != 1 {
		t.Errorf("got %d new layers and %d downloads, want 2 and 1", len(added), f.downloads.Load())
	}
}

func TestEnvironmentsShareLargePackages(t *testing.T) {
	noise := make([]byte, largePackage)
	must(rand.NewChaCha8([32]byte{}).Read(noise))
	a, b := newFixture(t), sample(t)
	a.lock.Python = "3.6.1"
	a.wheel("large", tree{"large.so": string(noise)})
	b.wheel("large", tree{"large.so": string(noise)})
	img := a.build()
	if l := img.Layers[0]; img.Describe(l) != "large" || !slices.Contains(b.build().Layers, l) {
		t.Errorf("the layer of %s is not shared", img.Describe(l))
	}
}

func TestManyLargePackagesFitTheLayerLimit(t *testing.T) {
	p := &part{Frame: frame{Size: largePackage}, Listing: listing{"a": tar.TypeReg}}
	var members []*member
	for i := range 500 {
		members = append(members, &member{Package: lock.Package{Name: fmt.Sprint(i)}, recipe: recipe{File: []string{".conda", ".whl"}[i%2]}, files: p, bytecode: p})
	}
	members[498].Name = sysrootPackage
	if n := len(groupMembers(members)) + 1; n != task.MaxLayers {
		t.Errorf("got %d layers, want %d", n, task.MaxLayers)
	}
}

func TestDamagedCacheIsRebuilt(t *testing.T) {
	f := sample(t)
	img := f.build()
	first := img.Contents[0].Frames[0]
	must(0, os.WriteFile(img.cache.framePath(first), make([]byte, first.Size), 0o600))
	_, err := io.ReadAll(must(img.Open(img.Layers[0])))
	if err == nil || !strings.Contains(err.Error(), "run the command again") {
		t.Fatalf("reading a damaged layer: %v", err)
	}
	for _, truncated := range []string{"none", "*.zst", "*.record"} {
		for _, file := range must(filepath.Glob(filepath.Join(f.dir, truncated))) {
			must(0, os.Truncate(file, 40))
		}
		again := f.build()
		if again.Cached || !bytes.Equal(again.Encode(), img.Encode()) {
			t.Errorf("after truncating %s: got %s, want %s", truncated, again.Encode(), img.Encode())
		}
	}
}

func TestInterruptedPartLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	_, err := cache(dir).writePart(ctx, task.Digest{}, func(w *partWriter) error {
		must(0, w.file("a", false, make([]byte, 1<<20)))
		cancel()
		return w.file("b", false, nil)
	})
	left := must(os.ReadDir(dir))
	if !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("got %v, and the files %v", err, left)
	}
}

func TestSkippingFilesCanBeInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := archive.WalkZstd(ctx, strings.NewReader(tree{"a": "skipped"}.tarZstd()), func(*tar.Header, io.Reader) error {
		cancel()
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestReadingMetadataStopsEarly(t *testing.T) {
	f := newFixture(t)
	info := tree{"info/index.json": "{}", "info/paths.json": "{}"}.tarZstd()
	p := f.save("a", ".conda", tree{"info-a.tar.zst": info, "info-b.tar.zst": "never read"}.zip())
	_, err := openArchive(t.Context(), p.Location, newRecipe(&f.lock, p))
	if err != nil {
		t.Error(err)
	}
}

func TestPruneKeepsRecentFiles(t *testing.T) {
	dir := t.TempDir()
	names := []string{"busy.tmp", "killed.tmp", "newer.zst", "older.zst", "other"}
	for i, name := range names {
		file := filepath.Join(dir, name)
		must(0, os.WriteFile(file, []byte{0}, 0o600))
		must(0, os.Chtimes(file, time.Time{}, time.Now().Add(-2*keepFor*time.Duration(i))))
	}
	cache(dir).prune(3)
	for i, name := range names {
		if kept := fsutil.Exists(filepath.Join(dir, name)); kept != (i%2 == 0) {
			t.Errorf("%s: kept is %v", name, kept)
		}
	}
}

func TestRefusesBadPackages(t *testing.T) {
	for want, add := range map[string]func(*fixture){
		`invalid path "../a"`:      func(f *fixture) { f.wheel("a", tree{"../a": ""}) },
		`invalid path "../b"`:      func(f *fixture) { f.conda("a", tree{"../b": ""}) },
		`invalid path ".wh.numpy"`: func(f *fixture) { f.wheel("a", tree{".wh.numpy": ""}) },
		"points outside the image": func(f *fixture) { f.conda("a", tree{"a": "-> ../../../a"}) },
		"invalid entry point":      func(f *fixture) { f.wheel("a", tree{"a.dist-info/entry_points.txt": "[gui_scripts]\n../a = b:c"}) },
		"add python":               func(f *fixture) { f.wheel("a", nil); f.lock.Python = "" },
		"SHA-256":                  func(f *fixture) { f.wheel("a", nil); f.lock.Wheels[0].SHA256 = "00" },
		"is a directory in one":    func(f *fixture) { f.wheel("a", tree{"x": ""}); f.wheel("b", tree{"x/y": ""}) },
		"are cuda (9":              func(f *fixture) { f.lock.Wheels = []lock.Package{{Name: "a"}, {Name: "cuda", Size: 9 << 30}} },
		"has too long a target":    func(f *fixture) { f.conda("a", tree{"a": "-> " + strings.Repeat("a", 5000)}) },
		"activation scripts are larger": func(f *fixture) {
			script := strings.Repeat("#", maxActivation/2+1)
			f.conda("a", tree{"etc/conda/activate.d/a.sh": script, "etc/conda/activate.d/b.sh": script})
		},
		"are genome (10": func(f *fixture) {
			f.conda("genome", tree{"info/paths.json": `{"paths": [{"_path": "a", "size_in_bytes": 5368709120}, {"_path": "b", "size_in_bytes": 5368709120}]}`})
		},
	} {
		f := newFixture(t)
		add(f)
		_ = f.wantError(want)
	}
}

func TestRefusesSecrets(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("UV_PUBLISH_TOKEN", "token-from-a-variable")
	for text, want := range map[string]string{
		filepath.Join(home, "data"):     "the path of your home directory",
		"token-from-a-variable":         "the value of UV_PUBLISH_TOKEN",
		"password-from-settings":        "your credentials for a.example",
		"token-from-a-query":            "your credentials for e.example",
		"encoded%2Bsignature%3D":        "your credentials for e.example",
		"token-of-a-channel":            "your credentials for c.example",
		"token-from-requirements":       "your credentials for d.example",
		"https://me:short@b.example/x/": "your credentials for b.example",
	} {
		f := newFixture(t)
		f.settings.Indexes = []index.Index{{URL: "https://me:password-from-settings@a.example"}, {URL: "https://me:short@b.example"}}
		f.settings.Conda.Channels = []string{"https://c.example/t/token-of-a-channel/lab"}
		f.indexes = index.Unnamed("git+https://token-from-requirements@d.example/lab", "https://e.example/a.whl?private_token=token-from-a-query&sig=encoded%2Bsignature%3D")
		f.wheel("mine", tree{"mine.py": strings.Repeat(" ", 32<<10-10) + text}) // across two reads
		for range 2 {                                                           // the second time, the part is cached
			err := f.wantError("the file mine.py of the package mine contains " + want)
			if strings.Contains(err.Error(), text) {
				t.Errorf("the error reveals the secret: %v", err)
			}
		}
	}
}

func TestCachedImageIsSearchedForNewSecrets(t *testing.T) {
	f := newFixture(t)
	f.wheel("mine", tree{"mine.py": "token-as-a-user-name"})
	f.build()
	f.indexes = index.Unnamed("git+https://token-as-a-user-name:x-oauth-basic@a.example/lab")
	_ = f.wantError("your credentials for a.example")
}

// Behind a company's mirror, all of PyPI counts as private.
func TestMirroredPackagesMayNameACommonHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/user")
	t.Setenv("USERPROFILE", "/home/user")
	f := newFixture(t)
	f.wheel("a", tree{"a.py": "# such as /home/user/data.csv"})
	f.lock.Wheels[0].Private = "https://mirror.example"
	f.build()
	f.lock.Wheels[0].Private = "/home/user/a"
	_ = f.wantError("the path of your home directory")
}

func TestPublicPackagesMayNameTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	f := newFixture(t)
	f.wheel("a", tree{"a.py": filepath.Join(home, "work")})
	f.lock.Wheels[0].URL = "https://files.pythonhosted.org/a.whl"
	f.build()
}

func TestPathFilesAreNoticed(t *testing.T) {
	for name, want := range map[string]bool{"rerun_sdk.pth": true, "conda-site.pth": false, "a/weights.pth": false} {
		f := newFixture(t)
		f.wheel("a", tree{name: "a"})
		if got := f.build().ExtendsPath; got != want {
			t.Errorf("with %s, ExtendsPath is %t", name, got)
		}
	}
}

func TestActivation(t *testing.T) {
	t.Setenv("FROM_HOST", "host")
	for script, want := range map[string]string{
		`export A="$CONDA_PREFIX:$HOME:$UID:$PWD:$FROM_HOST:$B"`:      "A=/opt/env:/tmp:65534:/::json",
		`[ -d /opt/env/share ] && [ ! -d /etc ] && export A=1; false`: "A=1",
		`f() { eval "export $1=2"; }; f A >/dev/null; return; A=3`:    "A=2",
		`export A=$(hostname || true)`:                                `it runs "hostname"`,
		`export A=1; echo >file`:                                      `it opens "file"`,
		`A=~root; export A="$A:$TMPDIR:"`:                             "A=/tmp::",
		`export A=$RANDOM`:                                            "A=65534",
		`[ "$ZSH_NAME" ] && echo "${(%):-%x}"; export A=$$`:           "A=65534",
		`export A=1; : &`:                                             "in the background",
		`A=a; for i in {1..22}; do A=$A$A; done`:                      "variables are too large",
		`A=(a); while ((1)); do A+=("${A[@]}$PATH"); done`:            "variables are too large",
		`C=$(exit 3); C=$?; export A=$C`:                              "A=3",
		`while true; do :; done`:                                      "too many commands",
	} {
		m := &member{files: &part{Links: symlinks{"opt/env/share": "../data"}, Activation: tree{"a.sh": script, "b.json": `{"B": "json"}`}}}
		env, notes, err := activate(t.Context(), []*member{m}, listing{"opt/data": tar.TypeDir})
		_, set := env["A"]
		if got := fmt.Sprint(env.list(), notes); err != nil || !strings.Contains(got, want) || set == (len(notes) > 0) {
			t.Errorf("%s: got %s and %v, want %s", script, got, err, want)
		}
	}
}

func TestActivationCannotWriteFiles(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	m := &member{files: &part{Activation: tree{"a.sh": "export TMPDIR='" + dir + "'", "b.sh": `echo >"$TMPDIR/sh-interp-a"`}}}
	env, notes, err := activate(t.Context(), []*member{m}, nil)
	written := must(os.ReadDir(dir))
	if err != nil || len(written) > 0 || len(notes) != 1 || env["TMPDIR"] != dir {
		t.Errorf("got %v, %q, %v and the files %v", env, notes, err, written)
	}
}

func TestPostLinkScriptsAreNamed(t *testing.T) {
	f := newFixture(t)
	f.conda("genome", tree{"bin/.genome-post-link.sh": "curl"})
	notes := f.build().Notes
	if len(notes) != 1 || !strings.Contains(notes[0], "genome has a post-link script") {
		t.Errorf("got the notes %q", notes)
	}
}
