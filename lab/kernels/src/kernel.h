// kernel.h: what every kernel is made of. A kernel computes for as many rounds
// as its argument says and prints one digest of what came out, the same on
// every machine and with every engine.

#ifndef KERNEL_H
#define KERNEL_H

#include <stddef.h>
#include <stdint.h>

// compute is the kernel: it does a fixed amount of work for each round, none
// for 0, and returns a digest of the results.
uint64_t compute(uint64_t rounds);

// mix returns a digest of digest and one more value.
static inline uint64_t mix(uint64_t digest, uint64_t value)
{
	digest = (digest ^ value) * 0x9e3779b97f4a7c15;
	return digest ^ digest >> 32;
}

// mix_bits does that with the bits of a number, which must not be a NaN.
static inline uint64_t mix_bits(uint64_t digest, double value)
{
	union { double number; uint64_t bits; } both = { value };
	return mix(digest, both.bits);
}

// next draws a number (xorshift64); the state must not be 0.
static inline uint64_t next(uint64_t *state)
{
	*state ^= *state << 13;
	*state ^= *state >> 7;
	*state ^= *state << 17;
	return *state;
}

// next_unit draws a number from -0.5 to below 0.5, of 24 bits: it fits a float.
static inline double next_unit(uint64_t *state) { return (double)(next(state) >> 40) / (1 << 24) - 0.5; }

#endif
