//go:build !linux

package usage

// Of fails: this system does not say what another process uses.
func Of(int) (Usage, error) { return Usage{}, errNotThere }

// Now fails: this system does not say whether it is a guest.
func Now() (Machine, error) { return Machine{}, errNotThere }

// Descriptors fails: this system does not list a process's file descriptors.
func Descriptors() (open int, limit uint64, err error) { return 0, 0, errNotThere }
