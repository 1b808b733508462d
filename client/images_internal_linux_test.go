package client

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/lab/imagetest"
)

// shelf has layers as a cluster does, and counts those that are fetched.
type shelf struct {
	layers  [][]byte
	fetched int
}

func (s *shelf) image(texts ...string) *image.Manifest {
	var layers [][]byte
	for _, text := range texts {
		layers = append(layers, imagetest.Tar(imagetest.File(text, text)))
	}
	s.layers = append(s.layers, layers...)
	return imagetest.Manifest("amd64", layers...)
}

func (s *shelf) take(ctx context.Context, c *cache, m *image.Manifest) (*cached, error) {
	described, err := image.Describe(m.Encode())
	if err != nil {
		return nil, err
	}
	return c.takeImage(ctx, described, func(l image.Layer) (*cached, error) {
		return c.take(ctx, l.Blob, l.Size, func(_ int64, w io.Writer) error {
			s.fetched++
			_, err := w.Write(s.layers[slices.Index(imagetest.Manifest("amd64", s.layers...).Layers, l)])
			return err
		})
	})
}

func (s *shelf) mustTake(t *testing.T, c *cache, m *image.Manifest) *cached {
	t.Helper()
	f, err := s.take(t.Context(), c, m)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Each image of these tests counts as a little more than 1 MiB.
func TestImagesShareLayersAndKeepToTheLimit(t *testing.T) {
	c, s := newCache(t, 5<<19), &shelf{}
	first, second, third := s.image("base", "one"), s.image("base", "two"), s.image("three")
	for _, m := range []*image.Manifest{first, second, first} {
		s.mustTake(t, c, m).Close()
	}
	if s.fetched != 3 {
		t.Errorf("%d layers were fetched, want 3", s.fetched)
	}
	again, err := openCache(c.dir, c.limit)
	if err != nil || again.size != c.size {
		t.Fatalf("after a restart it counts %d bytes, and %d before: %v", again.size, c.size, err)
	}
	s.mustTake(t, c, third).Close()
	c.removing.Wait()
	_, kept := os.Stat(c.path(first.Files()) + "/root/one")
	_, gone := os.Stat(c.path(second.Files()))
	if files, _ := os.ReadDir(c.dir); kept != nil || gone == nil || c.size > c.limit || len(files) != len(c.entries) {
		t.Errorf("the one used last: %v; the other: %v; %d bytes in %v", kept, gone, c.size, files)
	}
}

func TestMakingRoomForAnImageKeepsItsLayers(t *testing.T) {
	c, s := newCache(t, 3<<19), &shelf{}
	for _, project := range []string{"one", "two", "three"} {
		s.mustTake(t, c, s.image("numpy", project)).Close()
	}
	c.removing.Wait()
	if s.fetched != 4 {
		t.Errorf("%d layers were fetched, want 4", s.fetched)
	}
}

func TestAnImageWaitsForTheRoomOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newCache(t, 3<<19), &shelf{}
		used, other := s.mustTake(t, c, s.image("one")), s.image("two")
		time.AfterFunc(time.Minute, func() { _ = used.Close() })
		began := time.Now()
		s.mustTake(t, c, other).Close()
		c.removing.Wait()
		if waited := time.Since(began); waited < time.Minute || c.size > c.limit {
			t.Errorf("it waited %s, and the cache has %d bytes", waited, c.size)
		}
		other.Unpacked = c.limit
		if _, err := s.take(t.Context(), c, other); !errors.Is(err, errImageRoom) {
			t.Errorf("one that never fits: %v", err)
		}
	})
}

func TestNothingStaysOfARefusedImage(t *testing.T) {
	c, s := newCache(t, 1<<30), &shelf{}
	_, err := s.take(t.Context(), c, s.image("good", "../bad"))
	if files, _ := os.ReadDir(c.dir); !errors.Is(err, image.ErrImage) || !strings.Contains(err.Error(), "outside") || len(files) > 0 || c.size != 0 {
		t.Errorf("%v; it counts %d bytes, and has %v", err, c.size, files)
	}
}
