package fsutil

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
)

// Stamp returns a text that changes when a file does, even if a reproducible build keeps its size and date.
func Stamp(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	changed, err := Changed(f)
	sum := crc32.NewIEEE()
	// Windows reports no time of change, and FAT repeats the date in its place. A checksum is far cheaper than a digest.
	if err == nil && changed.Nanosecond() == 0 {
		_, err = io.Copy(sum, f)
	}
	return fmt.Sprint(inode(info), info.Size(), info.ModTime(), changed, sum.Sum32()), err
}
