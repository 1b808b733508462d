package wasm_test

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestChooseContract(t *testing.T) {
	for _, c := range []struct {
		texts    string
		imports  []string
		want     wasm.Contract
		unserved []string
	}{
		{"data.txt", []string{"fd_write"}, wasm.W1, nil},
		{"data.txt\x00Input/output error", []string{"path_open"}, wasm.W2, nil},
		{"/in/data.txt", []string{"path_open"}, wasm.W1, nil},
		{"\x00/in\x00", []string{"path_open", "path_link"}, wasm.W1, []string{"link"}},
		{"/out/result", []string{"path_open", "fd_renumber"}, wasm.W2, nil},
		{"/in/data.txt", []string{"path_readlink", "fd_allocate"}, wasm.W2, []string{"posix_fallocate"}},
		{"/in/", []string{"path_open", "path_symlink", "path_readlink"}, wasm.W1, []string{"realpath, readlink", "symlink"}},
		{"/in/runtime.goexit", []string{"path_open", "path_readlink", "sock_accept"}, wasm.W1, nil},
		{"runtime.goexit", []string{"path_open", "path_symlink", "path_symlink"}, wasm.W2, []string{"symlink"}},
	} {
		var info wasm.Info
		for _, name := range c.imports {
			info.Imports = append(info.Imports, wasm.Import{Name: name})
		}
		got, why := wasm.ChooseContract([]byte(c.texts), &info)
		if unserved := got.Unserved([]byte(c.texts), &info); got != c.want || !slices.Equal(unserved, c.unserved) {
			t.Errorf("%q with %s: %s because %s, without %q; want %s without %q", c.texts, c.imports, got, why, unserved, c.want, c.unserved)
		}
	}
}

func TestMetersNameContracts(t *testing.T) {
	for _, meter := range []uint16{1, 2, 3, 4, 7, 8, 10, 11} {
		for _, c := range []wasm.Contract{wasm.W1, wasm.W2} {
			under := wasm.MeterUnder(c, meter)
			weights, _ := wasm.WeightsOfCalls(meter)
			if same, err := wasm.WeightsOfCalls(under); err != nil || same != weights || wasm.ContractOf(under) != c {
				t.Errorf("meter %d under %s is %d, of contract %q and with weights %v: %v", meter, c, under, wasm.ContractOf(under), same, err)
			}
		}
	}
}
