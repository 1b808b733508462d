package publisher

import (
	"fmt"
	"path"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/pysource"
)

var forwardSlashes = strings.NewReplacer(`\\`, "/", `\`, "/")

// backslashWarnings reports the first argument, parameter or string in the code that is a Windows path to an input.
// A task cannot open such a path, and a pattern such as data\*.csv silently matches nothing.
func (f *JobFile) backslashWarnings(code string, inputs []string) []string {
	known := map[string]bool{}
	for _, name := range inputs {
		for ; name != "." && !known[name]; name = path.Dir(name) {
			known[name] = true
		}
	}
	for _, text := range append(f.scriptValues(), pysource.Literal.FindAllString(code, -1)...) {
		text = strings.Trim(text[strings.IndexByte(text, '=')+1:], `"`)
		fixed := forwardSlashes.Replace(text)
		name := path.Clean(fixed)
		if variable := strings.IndexAny(name, "*?{%"); variable >= 0 {
			name = path.Dir(name[:variable])
		}
		if fixed != text && known[name] && !strings.Contains(text, name+"/") {
			return []string{fmt.Sprintf("tasks will not find %s, because their paths use forward slashes on every system; write %s", clip(text), clip(fixed))}
		}
	}
	return nil
}
