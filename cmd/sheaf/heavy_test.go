package main

import (
	"bytes"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// heavy FILE writes a small module that takes a gigabyte to compile: a loop around a switch, with many variables.
func heavy(ts *testscript.TestScript, _ bool, args []string) {
	const cases, variables = 1000, 900
	const block, loop, end, brIf, brTable, localGet, localSet, load, store = 0x02, 0x03, 0x0b, 0x0d, 0x0e, 0x20, 0x21, 0x28, 0x36
	var labels, arms, uses []byte
	for i := range cases {
		v := wasmtest.U(i % variables)
		labels = append(labels, wasmtest.U(i)...)
		arms = append(arms, wasmtest.Code(end, localGet, v, load, 2, 0, localSet, v, localGet, v, brIf, wasmtest.U(cases-1-i))...)
		uses = append(uses, wasmtest.Code(localGet, v, localGet, v, store, 2, 0)...)
	}
	var m wasmtest.Module
	m.Function("_start", ":", strings.Repeat("i", variables),
		loop, 0x40, bytes.Repeat([]byte{block, 0x40}, cases), localGet, 0, brTable, wasmtest.U(cases-1), labels, arms, end, uses)
	m.Memory(1)
	m.Custom = [][]byte{wasmtest.Code(4, []byte("name"), 1, 12, 1, 0, 9, []byte("interpret"))}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), m.Bytes(), 0o644))
}
