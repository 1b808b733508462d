//go:build !linux

package batch

func mediumOf(string) medium { return onDisk }
