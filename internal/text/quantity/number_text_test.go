package quantity_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

func TestWorkText(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0", 999: "999", 1000: "1k", 1234: "1.23k", 9994: "9.99k", 9996: "10k", 12345: "12.3k", 999_499: "999k", 999_500: "1M", 20e9: "20G", 1 << 63: "9223P",
	} {
		if got := quantity.WorkText(n); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}

func TestGrouped(t *testing.T) {
	for n, want := range map[uint64]string{0: "0", 999: "999", 1000: "1,000", 10862: "10,862", 123456: "123,456", 3565944000001: "3,565,944,000,001"} {
		if got := quantity.Grouped(n); got != want {
			t.Errorf("%d became %s, want %s", n, got, want)
		}
	}
}
