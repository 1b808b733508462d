package blobs

import (
	"strings"
	"testing"
)

func FuzzReadOutcome(f *testing.F) {
	for _, seed := range []string{"", "   ", "204 <nil>", "  507 no space", "20", "x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, answer string) {
		if readOutcome(strings.NewReader(answer)) == nil && !strings.Contains(answer, "204") {
			t.Errorf("%q passed for success", answer)
		}
	})
}

func FuzzParseRange(f *testing.F) {
	for _, seed := range []string{"", "bytes=0-", "bytes=99-", "bytes=100-", "bytes=-1-", "bytes=1-2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if offset, ok := parseRange(header, 100); ok && (offset < 0 || offset >= 100) {
			t.Errorf("%q gives offset %d in a blob of 100 bytes", header, offset)
		}
	})
}
