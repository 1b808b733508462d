// Package porting helps a publisher prepare a program for volunteers, by compiling it, trying it and explaining what is
// wrong with it. This package has the commands: sheaf cc, sheaf c++, sheaf task run, sheaf example, and sheaf app build,
// check and environment. Package clang drives the compiler, and package trial runs sample tasks and judges them.
//
// # What it needs from the core
//
// Package publisher reads and plans job files, internal/wasm inspects modules, and publisher/local provides the same
// sandbox that volunteers use. Scripts, images and environments come from their own add-ons.
//
// # How it is tested
//
// Package trial runs small working and broken programs in the sandbox. The scripts cc, cc_boinc, check, sandbox and
// example in cmd/sheaf cover the commands, and the CI part "examples" compiles existing scientific programs unchanged.
package porting
