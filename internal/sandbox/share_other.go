//go:build !linux

package sandbox

// sharesFiles: a kept translation comes through the child's pipe.
const sharesFiles = false

func mapShared() ([]byte, error) { return nil, nil }

func movePages(_, _ []byte, _ bool) int { return 0 }
