//go:build !linux && !js

package sandbox

import "io"

// childMain serves a module, because only Linux runs native programs.
func childMain(stdin io.Reader, stdout io.Writer) int { return serve(stdin, stdout, meteredModule) }
