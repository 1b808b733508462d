//go:build !linux

package system

import "errors"

// OnOneCore would have the processes that a function starts share one core. Only Linux can be asked for that.
func OnOneCore(func() error) error { return errors.New("this measurement needs Linux") }

// Halt would stop processes until resume is called.
func Halt([]int) (resume func()) { return func() {} }
