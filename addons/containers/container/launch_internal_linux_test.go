package container

import (
	"os"
	"testing"
)

// These texts are part of a task's result. If they changed, hosts with different releases would disagree.
func TestCommandErrorsKeepTheirBytes(t *testing.T) {
	path := t.TempDir() + "/program"
	var l launcher
	const missing = badCommand + `the image has no command "/no/such"; install it there, or give its whole path`
	if err := l.findCommand("/no/such", nil); err == nil || err.Error() != missing {
		t.Errorf("got %v, want %s", err, missing)
	}
	for content, want := range map[string]string{
		"\x7fELF":       " cannot be executed; is it for this processor, and are its libraries in the image?",
		"#!/bin/sh\r\n": ` begins with "#!/bin/sh\r\n"; is that interpreter in the image, and do the lines end as on Linux?`,
	} {
		if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := l.findCommand(path, nil); err != nil || l.hint != path+want {
			t.Errorf("got %q, %v; want %q", l.hint, err, path+want)
		}
	}
}
