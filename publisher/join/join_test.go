package join

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// joined joins the parts of a file that no test has seen. Each task had two items.
func joined(name string, parts ...string) string {
	rule, err := Untested(name, 2, each(parts))
	if err != nil {
		return err.Error()
	}
	return joinedBy(rule, parts...)
}

func joinedBy(rule task.Join, parts ...string) string {
	var out bytes.Buffer
	if err := Write(&out, rule, each(parts)); err != nil {
		return err.Error()
	}
	return out.String()
}

func each(parts []string) Parts {
	return func(yield func([]byte) bool) {
		for _, part := range parts {
			if !yield([]byte(part)) {
				return
			}
		}
	}
}

func TestUntestedText(t *testing.T) {
	const unclear = ", and the job was not tested on a sample that shows whether that is a header; join the parts yourself"
	for _, k := range [][3]string{
		{"a.jsonl", "1\n|1\n|\n|\ufeff2", "1\n1\n2"},
		{"a.csv", "x,y\n1,2\n3,4\n|x,y\n|x,y|x,y\n5,6", "x,y\n1,2\n3,4\n5,6"},
		{"a.CSV", "\ufeffx\r\na\r\nx\r\n|\ufeffx\r\nb\r\n", "\ufeffx\r\na\r\nx\r\nb\r\n"},
		{"a.csv", "\"x\ny\",z\na,b\nc,d\n|\"x\ny\",z\ne,f\n", "\"x\ny\",z\na,b\nc,d\ne,f\n"},
		{"a.csv", "0,1\n.1,.2\n.3,.4\n|0,1\n.5,.6\n", "0,1\n.1,.2\n.3,.4\n.5,.6\n"},
		{"a.csv", "name,2020\n|name,2020\na,1\n", "name,2020\na,1\n"},
		{"a.csv", "a,1\nb,2\n|c,3\n", "a,1\nb,2\nc,3\n"},
		{"a.csv", "0\n1\n0\n1\n|0\n1\n", "0\n1\n0\n1\n0\n1\n"},
		{"a.csv", "0,1\n0,1\n|1,0\n", "0,1\n0,1\n1,0\n"},
		{"a.csv", "\n|x\n|\"\"\n|x\na\n", "x\na\n"},
		{"a.tsv", "x\ty\n1,5\t2\n1\t1\n|x\ty\n3\t4\n", "x\ty\n1,5\t2\n1\t1\n3\t4\n"},
		{"a.csv", "yes\nno\n|yes\nno\n|yes\n", `every task's table starts with "yes"` + unclear},
		{"a.csv", "x,y\n|x\n", `one task's table starts with "x,y", another's with "x"` + unclear},
		{"a.csv", "x,y\n|y,x\n", `one task's table starts with "x,y", another's with "y,x"` + unclear},
		{"a.csv", "x,id\n|y,id\n", `one task's table starts with "x,id", another's with "y,id"` + unclear},
		{"a.txt", "title\n1\n2\n|title\n3\n", `every task's text starts with "title"` + unclear},
		{"a.txt", "yes\nno\n|yes\n", "yes\nno\nyes\n"},
		{"a.txt", "1\n|2\n", "1\n2\n"},
		{"a.csv", "x;y\n|x;z\n", `one task's table starts with "x,y", another's with "x,z"` + unclear},
	} {
		if got := joined(k[0], strings.Split(k[1], "|")...); got != k[2] {
			t.Errorf("%q: got %q, want %q", k[1], got, k[2])
		}
	}
}

func TestEveryPartIsChecked(t *testing.T) {
	for _, c := range []struct {
		name        string
		header      uint8
		parts, want string
	}{
		{"a.csv", 0, "yes\nno\n|yes\nno", "yes\nno\nyes\nno"},
		{"a.txt", 0, "a|\n|b\n", "a\n\nb\n"},
		{"a.csv", 1, "\n|x,y\n1,2|\n|y,x\n3,\"4\n5\"\n", "x,y\n1,2\n\"4\n5\",3\n"},
		{"a.csv", 1, "\ufeffx\r\n1\r\n|x;z\r\n2;3,5\r\n", "\ufeffx;z\r\n1;\r\n2;3,5\r\n"},
		{"a.tsv", 2, "# m\nx\ty\n1\t2\n|# m\nx\tz\n3\t4\n", "# m\nx\ty\tz\n1\t2\t\n3\t\t4\n"},
		{"a.txt", 1, "title\na\n|title\nb\n", "title\na\nb\n"},
		{"a.txt", 1, "title\na\n|b\n", "give all parts the same header"},
		{"a.csv", 1, "x,y\n1,2\n|3,4\n", "give all parts the same header"},
		{"a.csv", 1, "x,y\n1,2\n|3,3\n", "give"},
		{"a.csv", 1, "x,x\n1,2\n|x,y\n3,4\n", "give each column its own name"},
		{"a.csv", 1, "x,y\n1,2,3\n|y,x\n3,4\n", "a cell without a name"},
	} {
		got := joinedBy(task.Join{Name: c.name, Header: c.header}, strings.Split(c.parts, "|")...)
		if refusal := !strings.Contains(c.want, "\n"); got != c.want && !(refusal && strings.Contains(got, c.want)) {
			t.Errorf("%q: got %q, want %q", c.parts, got, c.want)
		}
	}
}

func TestOnlyRoundingIsForgiven(t *testing.T) {
	floats := func(values ...float32) string {
		data, _ := binary.Append(nil, binary.LittleEndian, values)
		return npy("<f4", "False", fmt.Sprintf("(%d,)", len(values)), string(data))
	}
	for _, c := range []struct {
		name, a, b, whole string
		same              bool
	}{
		{"a.csv", "1,0.1234\n", "2,1e-07\n", "1,0.1235\n2,1.01e-07\n", true},
		{"a.csv", "1,0.1234\n", "2,1e-07\n", "1,0.1234\n2,1.1e-07\n", false},
		{"a.jsonl", `{"v":[2.5000001]}`, `{"v":[3]}`, `{"v":[2.5]}` + "\n" + `{"v":[3.0]}`, true},
		{"a.npy", floats(1), floats(1e-7), floats(1.000001, 1.000001e-7), true},
		{"a.npy", floats(1), floats(0.5), floats(1, 0.25), false},
		{"a.npy", floats(1), floats(2), floats(1), false},
		{"a.csv", "1,0.1\n", "2,0.3\n", "1,0.1\n2,0.2\n", false},
		{"a.csv", "1\n", "10000001\n", "1\n10000002\n", false},
		{"a.csv", "1,,2\n", "2\n", "1,2,\n2\n", false},
		{"a.txt", "1.0\n", "inf\n", "1.0\n2.0\n", false},
	} {
		test := Test{Parts: []Outputs{{c.name: []byte(c.a)}, {c.name: []byte(c.b)}}, Wholes: []Outputs{{c.name: []byte(c.whole)}}}
		if _, d := Learn([]Test{test}); (d == nil) != c.same {
			t.Errorf("%q and %q against %q: got %+v", c.a, c.b, c.whole, d)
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
			parts := each([]string{string(a), string(b)})
			rule, untested := Untested(name, 2, parts)
			for _, err := range []error{untested, Write(io.Discard, rule, parts), Write(io.Discard, task.Join{Name: name, Header: 2}, parts)} {
				if _, isMisfit := errors.AsType[Misfit](err); err != nil && !isMisfit {
					t.Errorf("%s: %v", name, err)
				}
			}
			Learn([]Test{{Parts: []Outputs{{name: a}, {name: b}}, Wholes: []Outputs{{name: a}, {name: b}}}})
		}
	})
}

func TestUnzip(t *testing.T) {
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	if _, err := io.WriteString(w, "x\n1\n"); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	part := zipped.Bytes()
	if got, err := Unzip("a.CSV.gz", part); err != nil || string(got) != "x\n1\n" {
		t.Errorf("got %q, %v; want the text", got, err)
	}
	if got, err := Unzip("a.tar.gz", part); err != nil || !bytes.Equal(got, part) {
		t.Errorf("got %q, %v; want an archive left as it is", got, err)
	}
	for _, damaged := range [][]byte{part[:len(part)-1], []byte("x\n1\n")} {
		_, err := Unzip("a.csv.gz", damaged)
		if _, ok := errors.AsType[Misfit](err); !ok {
			t.Errorf("%q: got %v, want a misfit", damaged, err)
		}
	}
}
