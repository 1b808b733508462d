// Package gpu computes tasks' matrix products on a graphics card, with exactly the result that the CPU would give. It
// works only on Linux.
//
// A driver is a large body of C code, so it runs in a separate program, sheaf-gpu (see Helper). This package never loads
// one, and programs that import it stay statically linked. A Multiplier cuts products into blocks, passes them through
// shared memory, and checks the results. A Lender shares one card among tasks, each of which gets a Loan with its own
// memory and helper. One goroutine waits for each helper, and another runs while a Lender examines the cards.
//
// Only a block that has passed its check reaches a task's memory. A helper that fails, hangs or miscalculates costs time,
// and is not used again. A helper receives numbers and sizes, never code, and its replies are treated as untrusted.
//
// # What it needs from the core
//
// Package matrix defines the products and computes them on the CPU. Package offload declares the interfaces: a Lender
// goes in sandbox.Runner.Card and client.Config.Card, and Attach in sandbox.Extensions.Card.
//
// # How it is tested
//
// Package lab/gputest simulates helpers that lie, hang or crash. The Vulkan kernels run on lavapipe, a software driver,
// and are compared with the CPU. The tests of internal/sandbox run whole programs with both kinds of helper. CI has no
// real card, so it checks only the text of the CUDA kernels.
package gpu
