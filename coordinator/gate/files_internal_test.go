package gate

import "testing"

func TestMost(t *testing.T) {
	for _, k := range []struct {
		files        uint64
		wanted, want int
	}{
		{0, 8192, 8192}, // the system does not say
		{1 << 20, 8192, 8192},
		{1 << 63, 8192, 8192}, // no limit
		{9000, 8192, 7976},
		{1024, 8192, 512},
		{1024, 100, 100},
		{1, 8192, 1},
	} {
		if got := mostOf(k.wanted, k.files); got != k.want {
			t.Errorf("of %d wanted, with %d file descriptors, there can be %d, want %d", k.wanted, k.files, got, k.want)
		}
	}
}

func TestBothPortsLeaveDescriptorsForTheNode(t *testing.T) {
	for _, k := range []struct {
		files              uint64
		clients, strangers int
	}{
		{0, 8192, 4096},
		{1 << 63, 8192, 4096},
		{4096, 1536, 512},
		{1024, 256, 128},
		{1, 1, 1},
	} {
		if clients, strangers := clientsOf(8192, k.files), strangersOf(4096, k.files); clients != k.clients || strangers != k.strangers {
			t.Errorf("%d descriptors allow %d clients and %d strangers, want %d and %d", k.files, clients, strangers, k.clients, k.strangers)
		}
	}
}
