//go:build !windows

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "sheaf-tray: this program is only for Windows; use: sheaf client start")
	os.Exit(1)
}
