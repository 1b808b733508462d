//go:build !linux

package machine

import (
	"io/fs"
	"time"
)

func readAt(fs.FileInfo) time.Time { return time.Time{} }
