package publiclog

import (
	"testing"

	"golang.org/x/mod/sumdb/tlog"
)

func FuzzParseTile(f *testing.F) {
	for _, path := range []string{"0/000", "entries/x001/x234/067.p/8", "63/x001/000", "data/000", "0/x999/x999/x999/x999/x999/x999/999"} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		tile, err := ParseTile(path)
		if err != nil {
			return
		}
		if again := TilePath(tile); again != path || tile.N < 0 || tile.W < 1 || tile.W > 256 || tile.L < -1 {
			t.Errorf("%q is read as %+v, whose path is %q", path, tile, again)
		}
	})
}

func FuzzParseCheckpoint(f *testing.F) {
	f.Add((&Checkpoint{Origin: "log", Size: 7}).Text())
	f.Add("log\n07\nAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\nmore\n")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCheckpoint(text)
		if err != nil {
			return
		}
		if again, err := parseCheckpoint(c.Text()); err != nil || again != c {
			t.Errorf("%q is read as %+v, and that as %+v, %v", text, c, again, err)
		}
	})
}

func FuzzParseProof(f *testing.F) {
	f.Add(string((&Proof{Index: 7, Entry: []byte("{}"), hashes: tlog.RecordProof{{1}, {2}}, signed: []byte("log\n8\n")}).Text()))
	f.Add(proofBegins + "\nextra \nindex 0\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parseProof(text)
		if err != nil {
			return
		}
		if again, err := parseProof(string(p.Text())); err != nil || string(again.Text()) != string(p.Text()) {
			t.Errorf("%q is read as %+v, and that as %+v, %v", text, p, again, err)
		}
	})
}
