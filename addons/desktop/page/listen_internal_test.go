package page

import (
	"net"
	"testing"
)

func TestPageAddress(t *testing.T) {
	for text, want := range map[string]string{
		"7781": "127.0.0.1:7781", "127.0.0.1:7780": "127.0.0.1:7780", "localhost:80": "localhost:80", "[::1]:7780": "[::1]:7780",
		"0.0.0.0:7780": "", "example.org:80": "", "70000": "", "0": "", "": "", "on": "",
	} {
		host, port, err := parseAddress(text)
		if got := net.JoinHostPort(host, port); (err == nil) != (want != "") || err == nil && got != want {
			t.Errorf("--page %s: %s, %v", text, got, err)
		}
	}
}
