//go:build js

package main

import (
	"strings"
	"syscall/js"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// largeDeviceMemory is how many GiB a device needs for large programs. Preparing one takes nearly 2.
const largeDeviceMemory = 8

// whyNoLarge says why this tab takes no large programs. It returns "" if it does take them.
func whyNoLarge() string {
	switch order := js.Global().Get("order"); {
	case order.Get("handheld").Truthy():
		return "The waiting programs are too large for a phone or tablet. To help with them, open this page on a computer."
	case order.Get("deviceMemory").Float() < largeDeviceMemory:
		return "The waiting programs are too large for this device. To help with them, open this page on a computer with at least 8 GB of memory."
	case sandbox.LargeFailed():
		return "This browser could not prepare a large program, probably for lack of memory. To try again, close other tabs and reload this page."
	case rules(order).Disk < mostDisk:
		return "The waiting programs are too large for the storage that this browser allows. To help with them, free some disk space or leave private browsing, and start again."
	}
	return ""
}

// forTab replaces the advice that an installed client gives about large programs.
func forTab(text string) string {
	return strings.Replace(text, task.ReasonLarge.Sentence(), whyNoLarge(), 1)
}
