// Command sheaf-tray supervises the client on Windows, and shows its icon in the notification area. The installer and
// sheaf: links run it too. Build it with -ldflags=-H=windowsgui, so that it has no console.
package main

import (
	"os"

	"github.com/sheafgrid/sheaf/addons/desktop/trayapp"
)

func main() { trayapp.Main(os.Args[1:]) }
