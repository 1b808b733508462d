// Command sheaf-lab runs benchmarks, fault tests and simulations for Sheaf's developers. It is not part of a release.
package main

import (
	"os"

	"github.com/sheafgrid/sheaf/lab"
)

func main() { os.Exit(lab.Main()) }
