//go:build noaddons

package cluster

import "context"

// FetchPython downloads nothing, because scripts need an add-on. See addons.go.
func (*Client) FetchPython(context.Context, string) error { return nil }
