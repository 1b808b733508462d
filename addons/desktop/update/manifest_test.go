package update_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestVersions(t *testing.T) {
	for text, ok := range map[string]bool{
		"0.1.0": true, "1.12.2147483647": true, "1.2": false, "1.2.3.4": false, "1.02.3": false, "+1.2.3": false, "1.2.-3": false, "1.2.3-beta": false, "v1.2.3": false, "": false, "1.2.4294967296": false,
	} {
		if v, err := protocol.ParseReleaseVersion(text); (err == nil) != ok || ok && v.String() != text {
			t.Errorf("%q: %s, %v", text, v, err)
		}
	}
	if (update.Version{1, 10, 0}).Compare(update.Version{1, 9, 9}) <= 0 || (update.Version{0, 1, 0}).Compare(update.Version{0, 1, 0}) != 0 {
		t.Error("versions are not compared as numbers")
	}
}

const golden = `{
  "format": 1,
  "program": "sheaf",
  "version": "0.2.0",
  "files": [
    {
      "platform": "linux/amd64",
      "name": "sheaf-linux-amd64",
      "size": 7,
      "sha256": "0100000000000000000000000000000000000000000000000000000000000000"
    }
  ]
}
`

func TestManifests(t *testing.T) {
	m := update.Manifest{Format: 1, Program: "sheaf", Version: update.Version{0, 2, 0}, Files: []update.File{{Platform: "linux/amd64", Name: "sheaf-linux-amd64", Size: 7, SHA256: task.Digest{1}}}}
	if b, err := m.Encode(); err != nil || string(b) != golden {
		t.Errorf("got %s, %v", b, err)
	}
	for name, c := range map[string]struct{ old, put, want string }{
		"a later field":       {`"format": 1,`, `"format": 1, "notes": "mends a leak",`, ""},
		"a later format":      {`"format": 1`, `"format": 2`, "install the new version manually"},
		"a path":              {`sheaf-linux-amd64`, `../sheaf`, "invalid file name"},
		"a hidden file":       {`sheaf-linux-amd64`, `.sheaf`, "invalid file name"},
		"a size below none":   {`"size": 7`, `"size": -7`, "lists sheaf-linux-amd64 with a size of -7 bytes"},
		"a size above all":    {`"size": 7`, `"size": 999999999999`, "expected 1 to"},
		"no digest":           {`"01`, `"00`, "no digest"},
		"a short digest":      {`"01`, `"1`, "damaged"},
		"a strange platform":  {`linux/amd64`, `linux`, "invalid platform"},
		"no version":          {`"0.2.0"`, `"new"`, "is not a version"},
		"something behind it": {"\n}\n", "\n}\n{}", "after top-level value"},
	} {
		got, err := update.ParseManifest([]byte(strings.Replace(golden, c.old, c.put, 1)))
		if c.want == "" && (err != nil || len(got.Files) != 1) || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %+v, %v, want %q", name, got, err, c.want)
		}
	}
}

// What is read of a manifest can be written again, and reads the same.
func FuzzManifest(f *testing.F) {
	f.Add([]byte(golden))
	f.Add([]byte(`{"format":1,"program":"sheaf","version":"1.2.3","files":[{}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := update.ParseManifest(b)
		if err != nil {
			return
		}
		once, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		again, err := update.ParseManifest(once)
		if err != nil {
			t.Fatal(err)
		}
		if twice, err := again.Encode(); err != nil || !bytes.Equal(once, twice) {
			t.Errorf("%s\nbecomes %s, %v", once, twice, err)
		}
	})
}

// FuzzOpen: no signature but a good one opens a manifest, and none stops the program.
func FuzzOpen(f *testing.F) {
	key, err := update.ParseKey("RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3")
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(golden), []byte("untrusted comment: x\nRUQf6LRCGA9i559r3g7V1qNyJDApGip8MfqcadIgT9CuhV3EMhHoN1mGTkUidF/z7SrlQgXdy8ofjb7bNJJylDOocrCo8KLzZwo=\ntrusted comment: x\nAAAA\n"))
	f.Fuzz(func(t *testing.T, manifest, signature []byte) {
		if m, err := update.Open(manifest, signature, key); err == nil {
			t.Errorf("a signature out of nothing opens %+v", m)
		}
	})
}
