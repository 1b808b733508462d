package protocol_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestOutdatedClients(t *testing.T) {
	for facts, want := range map[protocol.HostFacts]bool{
		{Client: "0.9.9"}: true, {Client: "0.10.0"}: false, {Client: "1.0.0"}: false, {Client: "dev"}: true, {}: true,
		{Client: "BOINC 7.20.5"}: false, {Client: "tab 5f3a", OS: "js"}: false,
	} {
		if facts.Outdated("0.10.0") != want || facts.Outdated("") {
			t.Errorf("%q: want outdated %t", facts.Client, want)
		}
	}
}

func FuzzParseReleaseVersion(f *testing.F) {
	f.Add("1.12.0")
	f.Add("1.2.3.")
	f.Fuzz(func(t *testing.T, text string) {
		if v, err := protocol.ParseReleaseVersion(text); err == nil && v.String() != text {
			t.Errorf("%q was read as %s", text, v)
		}
	})
}
