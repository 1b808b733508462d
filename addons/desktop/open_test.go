package desktop

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/directory"
)

func TestOnlyThePageIsHandedToTheSystem(t *testing.T) {
	link := directory.Link{Cluster: "https://grid.example", Projects: []string{"a"}}
	for login, want := range map[string]string{
		"http://127.0.0.1:7780/?login=AB":         "http://127.0.0.1:7780/join?login=AB&cluster=https%3A%2F%2Fgrid.example&project=a",
		`http://127.0.0.1:7780/?login=AB"`:        "",
		"http://127.0.0.1.example:7780/?login=AB": "",
		`C:\program.exe`:                          "",
		"":                                        "",
	} {
		got, err := pageURL(login, link)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", login, got, err, want)
		}
	}
}
