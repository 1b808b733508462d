//go:build !linux

package service

import "context"

// setUpHome does nothing: only Linux has a system-wide service.
func (*Unit) setUpHome(context.Context, *undoLog) error { return nil }

// checkManager does nothing: only on Linux can the service manager be missing.
func (*Unit) checkManager(context.Context) error { return nil }
