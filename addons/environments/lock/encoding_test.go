package lock

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func example() *Lock {
	sum := strings.Repeat("ab", 32)
	return &Lock{
		Python: "3.13.1",
		Conda:  []Package{{Name: "python", Version: "3.13.1", File: "python-3.13.1-0.conda", SHA256: sum, URL: "https://conda.anaconda.org/conda-forge/linux-64/python-3.13.1-0.conda"}},
		Wheels: []Package{{Name: "lab", Version: "1", File: "lab-1-py3-none-any.whl", SHA256: sum, Location: "https://ada:secret@lab.example/x", Private: "/home/ada/lab"}},
	}
}

func TestEncodingOmitsPrivateFields(t *testing.T) {
	want := example()
	got, err := Decode(want.Encode())
	if bytes.Contains(want.Encode(), []byte("ada")) {
		t.Errorf("the lock reveals its origin:\n%s", want.Encode())
	}
	want.Wheels[0].Location, want.Wheels[0].Private = "", ""
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestDecodeRejects(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{`"sheaf_lock": 1`, `"sheaf_lock": 2`, "update Sheaf"},
		{`"sheaf_lock"`, `"other"`, "not a Sheaf lock"},
		{`"lab-1`, `"../lab-1`, "invalid"},
		{`"lab"`, `"--lab"`, "invalid"},
		{"-py3-none-any.whl", ".tar.gz", "wrong kind"},
		{"-0.conda", ".zip", "wrong kind"},
		{"abab", "", "invalid"},
		{"conda.anaconda.org", "lab.example", "invalid"},
		{"conda-forge/", "conda-forge/../other/", "invalid"},
		{"}", "", "damaged"},
	} {
		_, err := Decode(bytes.Replace(example().Encode(), []byte(c.from), []byte(c.to), 1))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("replacing %s with %s: got %v, want %q", c.from, c.to, err, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(example().Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Decode(l.Encode())
		if err != nil || !bytes.Equal(again.Encode(), l.Encode()) {
			t.Fatalf("the lock does not survive encoding: %v", err)
		}
	})
}
