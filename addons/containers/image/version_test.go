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
	"slices"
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

func TestNewJobsGetStrictImages(t *testing.T) {
	s := built(t, nil)
	for asked, want := range map[int]task.Image{0: {Strict: true}, 1: {Strict: true}, 2: {}, 3: {Version3: true}, 4: {Strict: true}} {
		chosen, err := s.Under(asked)
		if err != nil {
			t.Fatal(err)
		}
		m, err := image.Decode(chosen.Encode())
		if err != nil {
			t.Fatal(err)
		}
		passive := slices.Contains(m.Variables(), "OMP_WAIT_POLICY=passive")
		if got := m.Needs(); m.IsVersion2() != (asked != 1) || got.Strict != want.Strict || got.Version3 != want.Version3 || passive != want.Strict {
			t.Errorf("version %d: got %+v and the variables %q", asked, got, m.Variables())
		}
	}
}

func TestApptainerIsNamed(t *testing.T) {
	s := built(t, nil, it.File(".singularity.d/env/90-environment.sh", "export STEPS=40"))
	if err := s.CheckApptainer([]string{"hello"}); !errors.Is(err, image.ErrImage) || !strings.Contains(err.Error(), "/.singularity.d/actions/exec") {
		t.Errorf("got %v, want a refusal with the remedy", err)
	}
	if err := errors.Join(s.CheckApptainer([]string{"/.singularity.d/actions/exec", "hello"}), built(t, nil).CheckApptainer(nil)); err != nil {
		t.Error(err)
	}
	file := it.Save(t, "tide.sif", []byte("#!/usr/bin/env run-singularity\n\x00SIF_MAGIC\x0001"))
	if _, err := image.Read(t.Context(), file, nil); !image.Is(file) || err == nil || !strings.Contains(err.Error(), "Apptainer image (SIF)") {
		t.Errorf("got %v, want the file's format", err)
	}
}

func TestHomeIsFound(t *testing.T) {
	for _, c := range []struct {
		config     object
		file, want string
	}{
		{nil, "root/.julia/x", "/root"},
		{object{"User": "1000:100"}, "home/ada/.local/x", "/home/ada"},
		{object{"User": "ada"}, "root/.julia/x", ""},
		{object{"Env": []string{"HOME=/link/"}}, "opt/.Rprofile", "/opt"},
		{object{"Env": []string{"HOME=/"}}, "root/.julia/x", ""},
	} {
		s := built(t, c.config, it.File(c.file, "x"), it.File("root/.bashrc", "x"), it.Symlink("link", "/opt"), it.File("etc/passwd", "ada:x:1000:100::/home/ada:/bin/sh\n"))
		if got, _ := s.Under(0); got.Home != c.want {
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
