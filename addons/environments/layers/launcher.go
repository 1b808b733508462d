package layers

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// entryPoint matches "command = module:function [extras]".
var entryPoint = lazyregexp.New(`^\s*([^=/]+?)\s*=\s*([\pL\pN_.-]+)\s*:\s*([\pL\pN_.]+)`)

const launcher = shebang + `
import sys
from %s import %s
if __name__ == "__main__":
    sys.exit(%s())
`

// scriptEntryPoints returns the lines of an entry_points.txt that define commands.
func scriptEntryPoints(text string) (lines []string) {
	scripts := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case line[0] == '[':
			scripts = line == "[console_scripts]" || line == "[gui_scripts]"
		case scripts:
			lines = append(lines, line)
		}
	}
	return lines
}

// writeLaunchers adds a command for each entry point.
func writeLaunchers(w *partWriter, entryPoints []string) error {
	for _, line := range entryPoints {
		match := entryPoint.FindStringSubmatch(line)
		if match == nil {
			return fmt.Errorf("it has the invalid entry point %.200q; expected COMMAND = MODULE:FUNCTION", line)
		}
		command, module, function := match[1], match[2], match[3]
		imported, _, _ := strings.Cut(function, ".")
		if err := w.file(bin+"/"+command, true, fmt.Appendf(nil, launcher, module, imported, function)); err != nil {
			return err
		}
	}
	return nil
}
