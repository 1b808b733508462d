//go:build !linux

package publisher

func adviseHugePages([]byte) {}
