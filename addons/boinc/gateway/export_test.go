package gateway

import (
	"maps"
	"slices"
)

// Patterns returns the method and path of every route.
func Patterns() []string { return slices.Sorted(maps.Keys(new(Server).routes())) }
