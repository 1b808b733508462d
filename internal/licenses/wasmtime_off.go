//go:build !wasmtime

package licenses

const wasmtimeNotices = ""
