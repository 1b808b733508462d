//go:build (linux || windows) && (amd64 || arm64)

package main

import (
	"errors"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/vulkan"
)

func TestTheDesktopKeepsMemory(t *testing.T) {
	for _, c := range []struct {
		adapter      vulkan.Adapter
		shared, want uint64
	}{
		{vulkan.Adapter{Memory: 10 << 30}, 1 << 30, 9<<30 - overhead},
		{vulkan.Adapter{Memory: 2 << 30}, 0, 1536<<20 - overhead},
		{vulkan.Adapter{Memory: 512 << 20}, 0, 0},
		{vulkan.Adapter{Memory: 16 << 30, Integrated: true}, 0, 8<<30 - overhead},
		{vulkan.Adapter{Memory: 16 << 30, Software: true}, 1 << 30, 1 << 30},
	} {
		if got := room(c.adapter, gpu.Options{Shared: c.shared}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestTheBestCardIsChosen(t *testing.T) {
	worstFirst := []vulkan.Adapter{
		{Name: "tiny", Memory: 1 << 20},
		{Name: "old", Memory: 64 << 30, Refusal: "too old"},
		{Name: "software", Memory: 32 << 30, Software: true},
		{Name: "integrated", Memory: 16 << 30, Integrated: true},
		{Name: "small", Memory: 4 << 30},
		{Name: "large", Memory: 8 << 30},
	}
	for i, want := range worstFirst {
		got, err := choose(slices.Clone(worstFirst[:i+1]), gpu.Options{Software: true})
		if err != nil || got.Name != want.Name || (got.Refusal != "") != (i < 2) {
			t.Errorf("got %q (%s), want %q: %v", got.Name, got.Refusal, want.Name, err)
		}
	}
	if _, err := choose(worstFirst[2:3], gpu.Options{}); !errors.Is(err, gpu.ErrNoCard) {
		t.Errorf("software was not allowed: %v", err)
	}
}
