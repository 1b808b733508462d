package join

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
)

func joined(name string, parts ...string) string {
	var out bytes.Buffer
	err := Write(&out, name, 2, func(yield func([]byte) bool) {
		for _, part := range parts {
			if !yield([]byte(part)) {
				return
			}
		}
	})
	if err != nil {
		return err.Error()
	}
	return out.String()
}

func TestText(t *testing.T) {
	for _, k := range [][3]string{
		{"a.jsonl", "1\n|1\n|\ufeff2", "1\n1\n2\n"},
		{"a.csv", "x,y\n1,2\n3,4\n|x,y\n|x,y|x,y\n5,6", "x,y\n1,2\n3,4\n5,6\n"},
		{"a.CSV", "\ufeffx\r\na\r\nx\r\n|\ufeffx\r\nb\r\n", "\ufeffx\r\na\r\nx\r\nb\r\n"},
		{"a.csv", "\"x\ny\",z\na,b\nc,d\n|\"x\ny\",z\ne,f\n", "\"x\ny\",z\na,b\nc,d\ne,f\n"},
		{"a.csv", "0,1\n.1,.2\n.3,.4\n|0,1\n.5,.6\n", "0,1\n.1,.2\n.3,.4\n.5,.6\n"},
		{"a.csv", "name,2020\n|name,2020\na,1\n", "name,2020\na,1\n"},
		{"a.csv", "a,1\nb,2\n|c,3\n", "a,1\nb,2\nc,3\n"},
		{"a.csv", "yes\nno\n|yes\nno\n|yes\n", "yes\nno\nyes\nno\nyes\n"},
		{"a.csv", "0\n1\n0\n1\n|0\n1\n", "0\n1\n0\n1\n0\n1\n"},
		{"a.csv", "0,1\n0,1\n|1,0\n", "0,1\n0,1\n1,0\n"},
		{"a.tsv", "x\ty\n1,5\t2\n1\t1\n|x\ty\n3\t4\n", "x\ty\n1,5\t2\n1\t1\n3\t4\n"},
		{"a.csv", "x,y\n|x\n", `one task's table starts with "x,y", and another's with "x"; give all parts the same columns`},
		{"a.csv", "x,y\n|y,x\n", `one task's table starts with "x,y", and another's with "y,x"; give all parts the same columns`},
	} {
		if got := joined(k[0], strings.Split(k[1], "|")...); got != k[2] {
			t.Errorf("%q: got %q, want %q", k[1], got, k[2])
		}
	}
}

// npy returns what numpy.save writes for a small array.
func npy(kind, order, shape, data string) string {
	return fmt.Sprintf("\x93NUMPY\x01\x00\x76\x00%-117s\n%s", fmt.Sprintf("{'descr': '%s', 'fortran_order': %s, 'shape': %s, }", kind, order, shape), data)
}

func TestArrays(t *testing.T) {
	row, empty := npy("|u1", "False", "(1, 2)", "ab"), npy("<f8", "False", "(0,)", "")
	if got, want := joined("a.npy", empty, row, empty, npy("|u1", "False", "(2, 2)", "cdef")), npy("|u1", "False", "(3, 2)", "abcdef"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	short, long := npy("<U1", "False", "(2,)", "a\x00\x00\x00b\x00\x00\x00"), npy("<U2", "False", "(1,)", "c\x00\x00\x00d\x00\x00\x00")
	if got := joined("a.npy", short, empty, long); strings.ReplaceAll(got, "\x00", ".") != strings.ReplaceAll(npy("<U2", "False", "(3,)", "a.......b.......c...d..."), "\x00", ".") {
		t.Errorf("strings of two lengths became %q", got)
	}
	for want, other := range map[string]string{
		"same type and width": npy("|u1", "False", "(1, 3)", "abc"),
		"'|i1'":               npy("|i1", "False", "(1, 2)", "ab"),
		"ascontiguousarray":   npy("|u1", "True", "(2, 2)", "abcd"),
		"Python objects":      npy("|O", "False", "(1, 2)", "pickle"),
		"more than one array": row + row,
		"one dimension":       npy("|u1", "False", "()", "a"),
	} {
		if got := joined("a.npy", row, other); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzWrite(f *testing.F) {
	f.Add([]byte(npy("|u1", "False", "(1, 2)", "ab")), []byte("x,y\n1,2\n"))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if len(a) == 0 || len(b) == 0 {
			return
		}
		for _, name := range []string{"a.npy", "a.csv", "a.jsonl"} {
			err := Write(io.Discard, name, 2, func(yield func([]byte) bool) { _ = yield(a) && yield(b) })
			if _, isMisfit := err.(Misfit); err != nil && !isMisfit {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
