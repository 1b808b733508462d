package protocol_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestALossShowsNoWithheldDigest(t *testing.T) {
	if got := (protocol.Loss{Area: "outputs"}).String(); strings.Contains(got, "0000") {
		t.Errorf("a loss without a digest is called %q", got)
	}
}
