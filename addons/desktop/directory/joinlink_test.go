package directory

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

const join = "sheaf://join?cluster="

var pin = "sha256=" + strings.Repeat("ab", 32)

var accepted = map[string]string{
	" Grid.example\n":        "[https://grid.example:7710 https://grid.example] []",
	"sheaf:8443":             "[https://sheaf:8443] []",
	"127.0.0.1:9000/give":    "[http://127.0.0.1:9000] []",
	"[::1]:9000":             "[http://[::1]:9000] []",
	"localhost:9000/#" + pin: "[https://localhost:9000/#" + pin + "] []",
	"https://grid.example/give#invitation=secret":                        "[https://grid.example] []",
	"https://grid.example/lab/give/?project=a":                           "[https://grid.example/lab] [a]",
	"<https://grid.example/projects/stars>":                              "[https://grid.example] [stars]",
	"https://grid.example/give#" + pin:                                   "[https://grid.example/#" + pin + "] []",
	"sheaf client --join 'https://grid.example' --allow-native a":        "[https://grid.example] []",
	join + "https%3A%2F%2Fgrid.example%2F%23" + pin:                      "[https://grid.example/#" + pin + "] []",
	join + "https://grid.example&project=b&project=a&project=b&native=a": "[https://grid.example] [a b]",
	"SHEAF://join/?cluster=https://grid.example":                         "[https://grid.example] []",
}

var refused = []string{
	"", "two words", "javascript:alert(1)", "file:///etc/passwd", "ftp://grid.example", `\\host\share`, "gr\u0456d.example",
	"grid.example@evil.example", "https://grid.example/#sha256=abc", "http://grid.example/#" + pin,
	"sheaf://leave?cluster=https://grid.example", "sheaf://join", join, join + "%zz", join + "grid.example",
	join + "https://grid.example&cluster=https://evil.example",
	join + "https://grid.example%40evil.example",
	join + "https://gr%D1%96d.example",
	join + "https://grid.example/%E2%80%AE",
	join + "https://grid.example/%22%3E",
	join + `https://grid.example" --data "C:\x`,
	join + "https://grid.example&project=a@other.example",
	join + "https://grid.example" + strings.Repeat("&project=a", maxProjects+1),
	join + "https://grid.example&x=" + strings.Repeat("a", maxLength),
}

func TestGuess(t *testing.T) {
	for text, want := range accepted {
		addresses, projects, err := Guess(text)
		if got := fmt.Sprint(addresses, projects); err != nil || got != want {
			t.Errorf("%q: got %s, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range refused {
		if addresses, _, err := Guess(text); err == nil {
			t.Errorf("%.100q was accepted as %s", text, addresses)
		}
	}
}

// Whatever is accepted is a canonical address without special characters, and survives a round trip through a link.
func FuzzGuess(f *testing.F) {
	for text := range accepted {
		f.Add(text)
	}
	for _, text := range refused {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		addresses, projects, err := Guess(text)
		if (err == nil) != (len(addresses) > 0) {
			t.Fatalf("got %q, %v", addresses, err)
		}
		for _, address := range addresses {
			a, err := protocol.ParseAddress(address)
			if err != nil || a.String() != address || strings.ContainsAny(address, " \"'<>\\@%&?") {
				t.Fatalf("accepted %q: %v", address, err)
			}
			link := Link{address, projects}
			again, err := ParseLink("sheaf://join?" + link.Query())
			if err != nil || !reflect.DeepEqual(again, link) {
				t.Fatalf("%+v became %+v, %v", link, again, err)
			}
		}
	})
}
