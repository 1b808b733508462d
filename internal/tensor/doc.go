// Package tensor defines operations on tensors that give the same bits on every CPU and graphics card, and computes them
// on a CPU. docs/reference/tensors.md describes them for those who write programs.
//
// Every long sum is a sum of integers, so its order cannot change a result, and neither can the other rows of a batch.
// Floats are only added, subtracted, multiplied, compared and converted, one rounding at a time. Each float that is stored
// is first limited to a range in which no later step overflows, and no result depends on a subnormal number.
//
// A program sends a List of operations. A Checker validates it and counts its work, and only then may a Device run it.
// CPU is the reference device: its code is the specification, and other devices must reproduce the digests in package sample.
//
// The package starts no goroutine, and reads nothing but the files that a device is given.
package tensor
