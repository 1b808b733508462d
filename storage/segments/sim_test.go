package segments

import (
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/lab/simdisk"
)

// simDisk is a simulated disk with segments.
type simDisk struct{ *simdisk.Folder }

func newSimDisk() *simDisk {
	d := &simDisk{simdisk.NewFolder()}
	d.QuietClose = true
	return d
}

func (d *simDisk) afterPowerCut(rnd *rand.Rand) *simDisk { return &simDisk{d.AfterPowerCut(rnd)} }

// names are those of the segments.
func (d *simDisk) names() []string {
	names, err := d.List(".")
	if err != nil {
		panic(err)
	}
	return names
}

// bytes are a segment's, as they are now; not a copy.
func (d *simDisk) bytes(name string) []byte {
	b, err := d.Bytes(name)
	if err != nil {
		panic(err)
	}
	return b
}

// synced are the bytes of a segment that were synced.
func (d *simDisk) synced(name string) []byte {
	b, err := d.Synced(name)
	if err != nil {
		panic(err)
	}
	return b
}
