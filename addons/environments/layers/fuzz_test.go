package layers

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"testing"
)

func FuzzArchive(f *testing.F) {
	f.Add(true, tree{"a.data/scripts/a": "#!python", "a.dist-info/RECORD": "a,,", "a.dist-info/entry_points.txt": "[gui_scripts]\na=b:c"}.zip())
	f.Add(false, tree{"a": placeholder + "\x00", "b": "-> a"}.conda())
	f.Fuzz(func(t *testing.T, isWheel bool, data []byte) {
		x := newFixture(t)
		p := x.save("a", map[bool]string{true: ".whl", false: ".conda"}[isWheel], data)
		a, err := openArchive(t.Context(), p.Location, newRecipe(&x.lock, p))
		if err != nil {
			return
		}
		w := &partWriter{part: newPart(), tar: tar.NewWriter(io.Discard)}
		_ = a.install(t.Context(), w)
		for name := range w.part.Listing {
			if name != "opt" && !within(name, prefix) {
				t.Errorf("installed %q", name)
			}
		}
	})
}

// smallELF has one segment, and a debugging section that contains "/home/me".
func smallELF() (data []byte) {
	h := elf.Header64{Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1, Shoff: 141, Shentsize: 64, Shnum: 3, Shstrndx: 2}
	copy(h.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	sections := []elf.Section64{{}, {Name: 1, Type: 1, Off: 120, Size: 8}, {Type: uint32(elf.SHT_STRTAB), Off: 128, Size: 13}}
	for _, v := range []any{h, elf.Prog64{Filesz: 120}, []byte("/home/me\x00.debug_info\x00"), sections} {
		data = must(binary.Append(data, binary.LittleEndian, v))
	}
	return data
}

func TestStripDebug(t *testing.T) {
	out := stripDebug(smallELF())
	if must(elf.NewFile(bytes.NewReader(out))).Section(".debug_info").Size != 0 || bytes.Contains(out, []byte("/home")) {
		t.Errorf("got %q", out)
	}
}

func FuzzStripDebug(f *testing.F) {
	f.Add(smallELF())
	f.Fuzz(func(t *testing.T, data []byte) {
		if n := len(stripDebug(data)); n > 4*len(data) {
			t.Errorf("%d bytes grew to %d", len(data), n)
		}
	})
}
