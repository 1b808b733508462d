// Package manual generates the reference pages, the man pages and shell completion from the definitions of the
// commands, so that they always agree with --help.
//
// # What it needs from the core
//
// The program hands it the tree of commands. It needs only client/plan.Rules, to list a volunteer's settings.
//
// # How it is tested
//
// cmd/sheaf/manual_test.go checks that docs/reference is current, and tests the completion of command lines.
package manual
