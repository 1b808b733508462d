//go:build !linux

package platform

// WidenTimerSlack does nothing here.
func WidenTimerSlack() {}
