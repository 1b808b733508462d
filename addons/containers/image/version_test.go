package image_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	it "github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/task"
)

// built reads an image with one layer, which has hello and the given entries.
func built(t *testing.T, config object, entries ...it.Entry) *image.Saved {
	t.Helper()
	s, err := read(t, docker(text(object{"architecture": "x86_64", "config": config}), it.Tar(append(entries, hello)...)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestArchivesAreRecognizedByTheirManifest(t *testing.T) {
	config := configuration("amd64", nil)
	saved := func(dir, configName, lower, upper string, more ...it.Entry) []byte {
		return it.Tar(append(more, it.File(dir+configName, config), it.File(dir+lower, string(zipped(base))), it.File(dir+upper, string(top)),
			it.File(dir+"manifest.json", text([]object{{"Config": configName, "Layers": []string{lower, upper}}})))...)
	}
	for name, c := range map[string]struct {
		file   []byte
		layers int
	}{
		"kaniko":                 {saved("", digest(config), digest(base)[7:]+".tar.gz", digest(top)[7:]+".tar.gz"), 2},
		"other names":            {saved("./", "config.json", "layers/0", "layers/1", it.File("README", "")), 2},
		"a directory from macOS": {saved("image/", "config.json", "0", "1", it.File("._image", "")), 2},
		"a root with a manifest": {it.Tar(it.File("manifest.json", `{"name": "app"}`), it.Program("app", hello.Content)), 1},
	} {
		if s, err := read(t, c.file); err != nil || len(s.Layers) != c.layers || s.IsVersion2() {
			t.Errorf("%s: got %+v, %v, want version 1 with %d layers", name, s, err, c.layers)
		}
	}
}

func TestDefaultCommands(t *testing.T) {
	for want, config := range map[string]object{
		`["hello"]`:    {"Entrypoint": []string{""}, "Cmd": []string{"hello"}},
		`[]`:           {"Entrypoint": nil, "Cmd": []string{""}},
		`["hello" ""]`: {"Entrypoint": "hello", "Cmd": []string{""}},
	} {
		if got := fmt.Sprintf("%q", built(t, config).Command(nil, strings.Clone)); got != want {
			t.Errorf("%v: got %s, want %s", config, got, want)
		}
	}
}

var linkedFromCache = it.Tar(it.File("./tmp/uv/x", "old"), it.File("./tmp/uv/x", "new"), it.Link("a", "tmp/uv/x"),
	it.Symlink("tmp/s", "a"), it.Link("b", "tmp/s"), it.Entry{Header: tar.Header{Name: "pipe", Typeflag: tar.TypeFifo}}, it.Link("c", "pipe"),
	it.Symlink("up", "../../usr"), it.File("up/d", "1"), hello)

func TestVersion2AcceptsMoreLinks(t *testing.T) {
	s, err := read(t, linkedFromCache)
	if err != nil || s.Meter() != task.MeterImage2AMD64 {
		t.Fatalf("got %+v, %v, want version 2", s, err)
	}
	m := it.Manifest("amd64", linkedFromCache)
	if _, err := unpack(t, m, linkedFromCache); err == nil {
		t.Error("version 1 accepted the links")
	}
	m.Version, m.Unpacked = 2, s.Unpacked
	dir, err := unpack(t, m, linkedFromCache)
	if want := "a=new b->a up->../../usr usr/ usr/bin/ usr/bin/hello* usr/d=1"; err != nil || list(t, dir) != want {
		t.Errorf("got %q, %v, want %q", list(t, dir), err, want)
	}
	if info, err := os.Stat(filepath.Join(dir, image.RootName, "usr/bin")); err != nil || !info.ModTime().Equal(imagedir.FixedDate()) {
		t.Errorf("a directory lacks the fixed date: %v, %v", info, err)
	}
	for name, c := range badLayers {
		m := it.Manifest("amd64", c.layer)
		m.Version = 2
		if _, err := unpack(t, m, c.layer); err == nil && name != "a link that climbs" {
			t.Errorf("%s: version 2 accepted it", name)
		}
	}
}

func TestInputsChooseTheVersion(t *testing.T) {
	s := built(t, object{"WorkingDir": "/app"}, it.File("app/fit.sh", "old"))
	for _, c := range []struct {
		command, input, content string
		version2, fallback      bool
	}{
		{"sh fit.sh", "fit.sh", "old", false, false},
		{"sh /in/fit.sh", "fit.sh", "new", false, false},
		{"sh fit.sh", "data.csv", "", false, false},
		{"sh ./fit.sh", "fit.sh", "new", true, false},
		{"cd /in; sh fit.sh", "fit.sh", "new", true, true},
		{"make", "fit.sh", "new", true, true},
		{"fit --from=data", "data/a.csv", "", true, true},
	} {
		in := image.Input{Path: c.input, Digest: func() task.Digest { return task.Sum([]byte(c.content)) }}
		got, err := s.Choose(image.Use{Args: []string{c.command}, Inputs: []image.Input{in}})
		if err != nil || got.IsVersion2() != c.version2 || (got.Fallback != nil) != c.fallback || strings.Contains(got.Gain, c.input) != c.version2 {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestHomeChoosesTheVersion(t *testing.T) {
	for _, c := range []struct {
		config     object
		file, want string
	}{
		{nil, "root/.cache/pip/x", ""},
		{nil, "root/.julia/x", "/root"},
		{object{"User": "1000:100"}, "home/ada/.local/x", "/home/ada"},
		{object{"User": "ada"}, "root/.julia/x", ""},
		{object{"Env": []string{"HOME=/link/"}}, "opt/.Rprofile", "/opt"},
		{object{"Env": []string{"HOME=/"}}, "root/.julia/x", ""},
	} {
		s := built(t, c.config, it.File(c.file, "x"), it.File("root/.bashrc", "x"), it.Symlink("link", "/opt"), it.File("etc/passwd", "ada:x:1000:100::/home/ada:/bin/sh\n"))
		if got, _ := s.Choose(image.Use{}); got.Home != c.want || got.IsVersion2() != (c.want != "") {
			t.Errorf("%+v: got %+v", c, got.Manifest)
		}
	}
}

// cancelOnClose is a layer that cancels the unpacking once it has been read.
type cancelOnClose struct {
	io.Reader
	cancel func()
}

func (c cancelOnClose) Close() error {
	c.cancel()
	return nil
}

func TestUnpackCanBeCancelledAfterTheLastLayer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	layer := it.Tar(it.File("a/b", ""))
	m := it.Manifest("amd64", layer)
	m.Version = 2
	err := image.Unpack(ctx, m, filepath.Join(t.TempDir(), "image"), func(image.Layer) (io.ReadCloser, error) {
		return cancelOnClose{bytes.NewReader(layer), cancel}, nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
