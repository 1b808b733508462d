package inputarchive_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/inputarchive"
)

func FuzzReadIndex(f *testing.F) {
	const golden = "sheaf archive 1\n\x00\x00\x00\x0c2 a b\n0 c/d\nhi"
	files, err := inputarchive.ReadIndex(strings.NewReader(golden), int64(len(golden)))
	if err != nil || string(inputarchive.Index(files))+"hi" != golden || golden[files[0].Offset:] != "hi" {
		f.Fatalf("got %v, %v", files, err)
	}
	f.Add(golden)
	for _, change := range [][2]string{{"hi", "h"}, {"hi", "hit"}, {"c/d", "../"}, {"c/d", "a b"}, {"\x00", "\xff"}, {"1", "2"}} {
		bad := strings.Replace(golden, change[0], change[1], 1)
		if _, err := inputarchive.ReadIndex(strings.NewReader(bad), int64(len(bad))); err == nil {
			f.Errorf("%q was accepted", bad)
		}
		f.Add(bad)
	}
	f.Fuzz(func(t *testing.T, archive string) {
		files, _ := inputarchive.ReadIndex(strings.NewReader(archive), int64(len(archive)))
		for _, file := range files {
			if !fs.ValidPath(file.Path) || file.Size < 0 || file.Offset+file.Size > int64(len(archive)) {
				t.Errorf("got %+v", file)
			}
		}
	})
}
