//go:build wasmtime

package licenses

import _ "embed"

//go:embed wasmtime.txt
var wasmtimeNotices string
