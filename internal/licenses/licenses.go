// Package licenses holds the copyright notices of everything in the program. deploy/licenses generates the texts, apart
// from those of the runtimes, which addons/cpython/builtin/build.sh copies here.
package licenses

import _ "embed"

var (
	//go:embed go.txt
	goNotices string

	//go:embed python.txt
	pythonNotices string

	//go:embed llama.txt
	llamaNotices string
)

// Text returns the notices for this build.
func Text() string { return goNotices + wasmtimeNotices + pythonNotices + llamaNotices }
