package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// redactions are replaced in order.
var redactions = [][2]string{
	{`\w+://[^\s"]+`, "ADDRESS"},
	{`[^\s(]*[/\\](?:[^:\n]|:\S)*`, "PATH"}, // a path may contain spaces, so it lasts until ": " or the end of the line
	{`\d+(?:\.\d+){3}(?::\d+)?`, "ADDRESS"},
	{`\[?[[:xdigit:]]*(?::[[:xdigit:]]*){2,}(?:%\w+)?(?:\]:\d+)?`, "ADDRESS"},
	{`(?:[\w@-]+\.)+[a-z]{2,}\b(?::\d+)?|\b[a-zA-Z][\w-]*:\d+`, "ADDRESS"},
	{`[\w-]{32,}`, "KEY"},
}

// redact replaces paths, addresses, keys, and the names of this user and this machine.
// It errs on the side of removing too much. The caller must leave out names that it cannot know, such as projects.
func redact(text string) string {
	for _, p := range redactions {
		text = regexp.MustCompile(p[0]).ReplaceAllLiteralString(text, p[1])
	}
	for _, name := range ownNames() {
		word := regexp.MustCompile(`(?i)(^|\PL)` + regexp.QuoteMeta(strings.ToValidUTF8(name, "\ufffd")) + `($|\PL)`)
		for range 2 { // neighboring matches share a separator
			text = word.ReplaceAllString(text, "${1}NAME${2}")
		}
	}
	return text
}

// ownNames returns the longest name first, because a machine is often named after its user.
func ownNames() []string {
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	home, _ := os.UserHomeDir()
	_, home = filepath.Split(home)
	names := []string{host, home, os.Getenv("USER"), os.Getenv("USERNAME"), os.Getenv("USERDOMAIN")}
	slices.SortFunc(names, func(a, b string) int { return len(b) - len(a) })
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
