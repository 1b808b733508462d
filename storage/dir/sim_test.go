package dir

import (
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/lab/simdisk"
)

// simDisk is a simulated disk as a store sees it.
type simDisk struct{ *simdisk.Folder }

func newSimDisk() *simDisk { return &simDisk{simdisk.NewFolder()} }

// afterPowerCut is a disk as it may be found later.
func (d *simDisk) afterPowerCut(rnd *rand.Rand) *simDisk { return &simDisk{d.AfterPowerCut(rnd)} }
