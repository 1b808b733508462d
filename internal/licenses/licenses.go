// Package licenses holds the copyright notices of everything in the program. deploy/licenses generates the texts.
package licenses

import _ "embed"

//go:embed go.txt
var goNotices string

// Text returns the notices for this build.
func Text() string { return goNotices + wasmtimeNotices }
