package wasi

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // these tests keep little and drop much: collecting would take nearly half of their time
	m.Run()
}
