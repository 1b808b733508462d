package image_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	it "github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/task"
)

var (
	hello = it.Program("usr/bin/hello", greeter.Hello(task.MeterLinuxAMD64))
	base  = it.Tar(it.Folder("./"), it.Symlink("./bin", "usr/bin"), hello, it.File("etc/old", "old"))
	top   = it.Tar(it.File("etc/.wh.old", ""), it.File("app/main.py", "print()"), it.Folder("data"))
)

type object = map[string]any

func text(v any) string {
	b, _ := json.Marshal(v)
	return string(b)
}

func zipped(b []byte) []byte {
	var to bytes.Buffer
	w := gzip.NewWriter(&to)
	_, _ = w.Write(b)
	_ = w.Close()
	return to.Bytes()
}

func configuration(arch string, config object) string {
	return text(object{"os": "linux", "architecture": arch, "config": config, "rootfs": object{"diff_ids": []string{digest(base), digest(top)}}})
}

func digest[T string | []byte](b T) string { return "sha256:" + task.Sum([]byte(b)).String() }

// docker is what docker save wrote before version 25.
func docker(config string, layers ...[]byte) []byte {
	name := func(i int) string { return fmt.Sprintf("%064d/layer.tar", i) }
	entries, names := []it.Entry{it.File(strings.Repeat("c", 64)+".json", config)}, []string{}
	for i, l := range layers {
		entries, names = append(entries, it.File(name(i), string(l))), append(names, name(i))
	}
	return it.Tar(append(entries, it.File("manifest.json", text([]object{{"Config": entries[0].Name, "Layers": names}})))...)
}

// oci is a layout with an index of indexes, as BuildKit writes it: one image is listed, and was not saved.
func oci(configs ...string) (entries []it.Entry) {
	blob := func(content string) object {
		entries = append(entries, it.File("blobs/sha256/"+digest(content)[7:], content))
		return object{"digest": digest(content)}
	}
	list := []object{{"digest": digest("absent")}}
	layers := []object{blob(string(zipped(base))), blob(string(zipped(top)))}
	for _, c := range configs {
		list = append(list, blob(text(object{"config": blob(c), "layers": layers})))
	}
	index := text(object{"manifests": []object{blob(text(object{"manifests": list}))}})
	return append(entries, it.File("index.json", index), it.File("oci-layout", "{}"))
}

func read(t *testing.T, content []byte) (*image.Saved, error) {
	return image.Read(t.Context(), it.Save(t, "image.tar", content), func(int64, int64) {})
}

// list describes the files of an unpacked image, but for the folders that every one has.
func list(t *testing.T, dir string) string {
	t.Helper()
	var found []string
	root := filepath.Join(dir, image.RootName)
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || slices.Contains([]string{".", "dev", "in", "out", "proc", "sys", "tmp"}, path) {
			return err
		}
		info, _ := d.Info()
		switch target, _ := os.Readlink(filepath.Join(root, path)); {
		case info.Mode() == fs.ModeDir|0o755:
			path += "/"
		case info.Mode() == 0o755:
			path += "*"
		case info.Mode() == 0o644 && info.ModTime().Equal(it.Modified):
			content, _ := os.ReadFile(filepath.Join(root, path))
			path += "=" + string(content)
		default:
			path += "->" + target
		}
		found = append(found, path)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(found, " ")
}

func unpack(t *testing.T, m *image.Manifest, layers ...[]byte) (dir string, err error) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux unpacks images")
	}
	parent := t.TempDir()
	dir = filepath.Join(parent, "image")
	err = image.UnpackBriefly(t.Context(), m, dir, func(l image.Layer) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(layers[slices.Index(m.Layers, l)])), nil
	})
	if left, _ := os.ReadDir(parent); len(left) != 1 {
		t.Errorf("it wrote beside its folder: %v", left)
	}
	return dir, err
}

func TestEveryToolsImageHasTheSameFiles(t *testing.T) {
	config := configuration("amd64", object{"Env": []string{"PATH=/bin", "HOME=/root"}, "Entrypoint": []string{"hello"}, "Cmd": []string{"-v"}, "WorkingDir": "/app"})
	folder := t.TempDir()
	for _, e := range oci(config) {
		path := filepath.Join(folder, e.Name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, e.Content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for name, path := range map[string]string{
		"docker":             it.Save(t, "a", docker(config, base, top)),
		"docker, compressed": it.Save(t, "a.tar.gz", zipped(docker(config, base, top))),
		"several processors": it.Save(t, "a", it.Tar(oci(configuration("arm64", nil), config, config, configuration("unknown", nil))...)),
		"a folder":           folder,
	} {
		t.Run(name, func(t *testing.T) {
			s, err := image.Read(t.Context(), path, func(int64, int64) {})
			if err != nil || !image.Is(path) {
				t.Fatal(err, image.Is(path))
			}
			got := fmt.Sprint(s.Arch, s.Folder, s.Command(nil, strings.Clone), s.Command([]string{"x"}, strings.Clone), s.Variables()[0], s.Variables()[5])
			if want := "amd64/app[hello -v] [hello x]PATH=/binHOME=/tmp"; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			var layers [][]byte
			for _, l := range s.Layers {
				r, err := s.Open(t.Context(), l)
				if err != nil {
					t.Fatal(err)
				}
				b, _ := io.ReadAll(r)
				layers, _ = append(layers, b), r.Close()
			}
			dir, err := unpack(t, &s.Manifest, layers...)
			if want := "app/ app/main.py=print() bin->usr/bin data/ etc/ usr/ usr/bin/ usr/bin/hello*"; err != nil || list(t, dir) != want {
				t.Errorf("%v: it has %s", err, list(t, dir))
			}
		})
	}
}

func TestLayersLieOnEachOther(t *testing.T) {
	type layer = []it.Entry
	for name, c := range map[string]struct {
		lower, upper layer
		want         string
	}{
		"a file for a folder":   {layer{it.File("a/b", "1")}, layer{it.File("a", "2")}, "a=2"},
		"a folder for a link":   {layer{it.Symlink("a", "/etc")}, layer{it.Folder("a"), it.File("a/b", "2")}, "a/ a/b=2"},
		"a file for a link":     {layer{it.File("b", "1"), it.Symlink("a", "b")}, layer{it.File("a", "2")}, "a=2 b=1"},
		"through a link":        {layer{it.Symlink("x/a", "/etc")}, layer{it.File("x/a/passwd", "2")}, "etc/ etc/passwd=2 x/ x/a->/etc"},
		"links climb no higher": {layer{it.Symlink("a/b", "/"), it.Symlink("c", "a/b/../..")}, layer{it.File("c/d", "2")}, "a/ a/b->/ c->a/b/../.. d=2"},
		"a whiteout":            {layer{it.File("a/b", "1"), it.File("c", "1")}, layer{it.File(".wh.a", ""), it.File(".wh..", "")}, "c=1"},
		"an opaque folder":      {layer{it.File("a/b/c", "1"), it.File("a/d", "1")}, layer{it.File("a/b/e", "2"), it.File("a/.wh..wh..opq", "")}, "a/ a/b/ a/b/e=2"},
		"hard links":            {layer{it.File("a", "1"), it.Link("b", "./a"), it.Link("b", "b")}, layer{it.File("a", "2")}, "a=2 b=1"},
		"a device":              {layer{it.File("a", "1")}, layer{{Header: tar.Header{Name: "a", Typeflag: tar.TypeBlock}}}, ""},
		"the sandbox's folders": {
			layer{it.Symlink("out", "/etc"), it.Symlink("a", "dev")},
			layer{it.File("a/null", "2"), it.File("tmp/x/y", "2"), it.File(".wh.in", "")},
			"a->dev",
		},
	} {
		t.Run(name, func(t *testing.T) {
			lower, upper := it.Tar(c.lower...), zipped(it.Tar(c.upper...))
			dir, err := unpack(t, it.Manifest("amd64", lower, upper), lower, upper)
			if err != nil || list(t, dir) != c.want {
				t.Errorf("%v: it has %q, want %q", err, list(t, dir), c.want)
			}
		})
	}
}

// badLayers are refused by publishers' and by volunteers' machines.
var badLayers = map[string]struct {
	layer []byte
	says  string
}{
	"a name that climbs":      {it.Tar(hello, it.File("a/../../x", "")), "is outside its root"},
	"a link that climbs":      {it.Tar(hello, it.Symlink("a/b", "../../x")), "a link that points outside"},
	"a hard link that does":   {it.Tar(hello, it.Link("a", "../x")), "a link that points outside"},
	"one to the machine":      {it.Tar(hello, it.Link("a", "/etc/passwd")), "a link that points outside"},
	"one by way of a link":    {it.Tar(hello, it.Symlink("e", "/etc"), it.Link("a", "e/passwd")), "a link that points outside"},
	"links in a circle":       {it.Tar(hello, it.Symlink("a", "a"), it.File("a/b", "")), "which is not a directory"},
	"files in a file":         {it.Tar(hello, it.File("usr/bin/hello/x", "")), "which is not a directory"},
	"50 GB of zeros":          {zipped(it.Tar(hello, it.Entry{Header: tar.Header{Name: "zeros", Size: 50e9}})), "is too large"},
	"zeros behind its end":    {zipped(append(it.Tar(hello), make([]byte, 17<<20)...)), "more than 16 MiB behind the end"},
	"cut short in a file":     {it.Tar(hello)[:600], "is truncated"},
	"cut short, compressed":   {zipped(base)[:len(zipped(base))-4], "is truncated"},
	"a wrong checksum":        {append(zipped(base)[:len(zipped(base))-8], make([]byte, 8)...), "is damaged"},
	"a path without an end":   {it.Tar(hello, it.File(strings.Repeat("a/", 600)+"b", "")), "longer than 1024 bytes"},
	"another way to compress": {[]byte("\xfd7zXZ\x00 and so on"), "use gzip or zstd"},
}

func TestBadLayersLeaveNothing(t *testing.T) {
	for name, c := range badLayers {
		t.Run(name, func(t *testing.T) {
			s, err := read(t, c.layer)
			if err == nil && name == "a link that climbs" { // only version 1 refuses it
				if _, err := s.Under(1); !errors.Is(err, image.ErrImage) {
					t.Errorf("version 1: got %v, want a refusal", err)
				}
			} else if !errors.Is(err, image.ErrImage) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("reading: got %v, want %q", err, c.says)
			}
			if runtime.GOOS != "linux" {
				return
			}
			parent := t.TempDir()
			err = image.Unpack(t.Context(), it.Manifest("amd64", c.layer), filepath.Join(parent, "image"), func(image.Layer) (io.ReadCloser, error) {
				return io.NopCloser(bytes.NewReader(c.layer)), nil
			})
			if left, _ := os.ReadDir(parent); !errors.Is(err, image.ErrImage) || !strings.Contains(err.Error(), c.says) || len(left) > 0 {
				t.Errorf("unpacking: got %v, want %q; left are %v", err, c.says, left)
			}
		})
	}
}

func TestBadImagesSayWhatToDo(t *testing.T) {
	config := configuration("amd64", nil)
	whole, riscv := docker(config, base, top), bytes.Clone(hello.Content)
	riscv[18] = 243
	for name, c := range map[string]struct {
		file []byte
		says string
	}{
		"empty":               {nil, "is not a tar archive"},
		"text":                {bytes.Repeat([]byte("FROM debian\n"), 100), "is not a tar archive"},
		"zeros":               {make([]byte, 1<<20), "is not a tar archive"},
		"another processor":   {docker(configuration("ppc64le", nil), base, top), "is for linux/ppc64le"},
		"a root for another":  {it.Tar(it.Program("bin/sh", riscv)), "is for linux/riscv64"},
		"another system":      {docker(strings.Replace(config, "linux", "windows", 1), base, top), "is for windows/amd64"},
		"cut short":           {whole[:len(whole)/2], "is truncated"},
		"cut before its list": {whole[:len(whole)-2048], "is truncated"},
		"a root cut short":    {base[:len(base)-1024], "is truncated"},
		"a changed layer":     {docker(config, base, bytes.Replace(top, []byte("print"), []byte("paint"), 1)), "layer 2 does not match"},
		"two images":          {it.Tar(oci(config, configuration("amd64", object{"Cmd": []string{"x"}}))...), "contains several images"},
		"data":                {it.Tar(it.File("data.csv", "1")), "contains no Linux executables"},
		"a bad variable":      {docker(configuration("amd64", object{"Env": []string{"x"}}), base, top), "expected NAME=value"},
		"too many layers":     {docker(config, slices.Repeat([][]byte{base}, 129)...), "has 129 layers"},
	} {
		if _, err := read(t, c.file); !errors.Is(err, image.ErrImage) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want %q", name, err, c.says)
		}
	}
}

func TestCommands(t *testing.T) {
	s, err := read(t, it.Tar(it.Symlink("bin", "usr/bin"), hello, it.Program("usr/bin/also", hello.Content), it.File("usr/bin/text", "x"),
		it.Program("opt/arm", greeter.Hello(task.MeterLinuxARM64)), it.File("out/model", "x")))
	if err != nil {
		t.Fatal(err)
	}
	for command, says := range map[string]string{
		"": "first word is empty", "hello": "", "/bin/hello": "", "./run.sh": "", "/in/run.sh": "",
		"helo": "did you mean hello?", "/bin/helo": "did you mean /bin/hello?", "Rscript": "install it in the image", "/usr": "has no command",
		"run.sh": "write /in/run.sh", "text": "chmod +x", "/opt/arm": "is for arm64",
	} {
		if err := s.CheckCommand(command, []string{"run.sh"}); (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", command, err, says)
		}
	}
	if remarks := s.Remarks(); len(remarks) != 1 || !strings.Contains(remarks[0], "/out/model") {
		t.Errorf("remarks: %q", remarks)
	}
}

// A volunteer must not give a job up, or drop a layer, because of his own disk or network.
func TestOwnErrorsAreNotTheImages(t *testing.T) {
	broken := errors.New("broken")
	ended, end := context.WithCancel(t.Context())
	end()
	for want, c := range map[error]struct {
		ctx   context.Context
		layer io.Reader
	}{
		broken:           {t.Context(), io.MultiReader(bytes.NewReader(zipped(base)[:50]), iotest.ErrReader(broken))},
		context.Canceled: {ended, bytes.NewReader(base)},
	} {
		err := image.Unpack(c.ctx, it.Manifest("amd64", base), filepath.Join(t.TempDir(), "image"), func(image.Layer) (io.ReadCloser, error) {
			return io.NopCloser(c.layer), nil
		})
		if !errors.Is(err, want) || errors.Is(err, image.ErrImage) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestLargeImagesAreReadOnce(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	path := it.Save(t, "large.tar", it.Tar(hello, it.File("noise", string(noise)), it.File("zeros", string(make([]byte, 32<<20)))))
	hasChangeTime := runtime.GOOS != "windows" // otherwise a checksum shows that the bytes are the same
	for i, wantRead := range []bool{true, false, true, hasChangeTime} {
		if i >= 2 { // the second time, it looks like a rebuild with the same size and date
			_ = os.Chtimes(path, it.Modified, it.Modified)
		}
		wasRead := false
		s, err := image.Read(t.Context(), path, func(int64, int64) { wasRead = true })
		if err != nil || wasRead != wantRead || s.CheckCommand("hello", nil) != nil {
			t.Fatalf("time %d: %v, read: %t", i+1, err, wasRead)
		}
		r, _ := s.Open(t.Context(), s.Layers[0])
		if b, _ := io.ReadAll(r); task.Sum(b) != s.Layers[0].Blob || len(b) > 2<<20 {
			t.Errorf("time %d: the layer has %d bytes, and another digest", i+1, len(b))
		}
	}
}

func TestAdvice(t *testing.T) {
	for stderr, says := range map[string]string{
		"urllib.error.URLError: <urlopen error [Errno -3] Temporary failure in name resolution>": "no network",
		"OSError: [Errno 100] Network is down":                                                   "no network",
		"cat: /dev/sda: No such file or directory":                                               "no devices",
		"dpkg: error: requested operation requires superuser privilege":                          "user nobody",
		"chown: changing ownership of '/out': Invalid argument":                                  "user nobody",
		"sh: 1: sudo: not found":                                                                 "user nobody",
		"touch: cannot touch '/etc/x': Read-only file system":                                    "read-only",

		"sh: 1: blastn: not found":           "Install it",
		"the square root of -1 has no value": "",
	} {
		if got := image.Advice(stderr); !strings.Contains(got, says) || says == "" && got != "" {
			t.Errorf("%s: got %q, want %q", stderr, got, says)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(it.Manifest("amd64", base).Encode())
	pinned := it.Manifest("amd64", base)
	pinned.Version, pinned.Pinned, pinned.Home = 2, true, "/root"
	f.Add(pinned.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := image.Decode(b); err == nil && (!bytes.Equal(m.Encode(), b) || m.Needs().Check() != nil) {
			t.Errorf("%q was taken", b)
		}
	})
}

// What a publisher may submit can be unpacked, in the room that its manifest says.
func FuzzRead(f *testing.F) {
	f.Add(base)
	f.Add(linkedFromCache)
	f.Add(docker(configuration("amd64", nil), base, top))
	f.Add(it.Tar(oci(configuration("amd64", nil))...))
	f.Add(badLayers["one by way of a link"].layer)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := read(t, b)
		if err != nil || s.Unpacked > 16<<20 || runtime.GOOS != "linux" {
			return
		}
		err = image.UnpackBriefly(t.Context(), &s.Manifest, filepath.Join(t.TempDir(), "image"), func(l image.Layer) (io.ReadCloser, error) {
			return s.Open(t.Context(), l)
		})
		if err != nil && !strings.Contains(err.Error(), "cannot store") {
			t.Error(err)
		}
	})
}
