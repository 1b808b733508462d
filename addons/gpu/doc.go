// Package gpu runs tasks' operations on tensors on a graphics card, with exactly the result that the CPU would give. It
// works on Linux and Windows.
//
// A driver is a large body of C code, so it runs in a separate program, sheaf-gpu (see Helper and package driver). This
// package never loads one, and programs that import it stay statically linked. A Lender runs one helper for all tasks,
// which take turns list by list. One goroutine waits for the helper, one tests its card, and one ends each loan.
//
// A helper gets only lists that a tensor.Checker has accepted, never code, and its replies are treated as untrusted. Its
// card must pass a self-test before it gets work, and at the end of each loan. A helper that fails, hangs or crashes is
// not used again.
//
// # What it needs from the core
//
// Package tensor defines the operations, and package sample their self-test. Package offload declares the interfaces: a
// Lender goes in sandbox.Runner.Card and client.Config.Card. Package child starts the helper.
//
// # How it is tested
//
// Package lab/gputest has helpers that miscalculate, hang or crash, and the real one on lavapipe, a software driver. The
// tests of internal/sandbox run whole programs with both kinds. CI has no real card.
package gpu
