//go:build !linux

package processes

import (
	"errors"
)

// Fill needs Linux, as every Disk does.
func (d *Disk) Fill() error { return errors.ErrUnsupported }
