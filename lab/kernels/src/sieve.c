// sieve.c: Eratosthenes' sieve over odd numbers, in pieces that fit the
// nearest cache. A round is one piece.

#include <string.h>

#include "kernel.h"

#define PIECE 32768 // odd numbers, a byte each
#define FACTORS 8192

static uint8_t composite[PIECE];
static uint32_t factor[FACTORS], next_multiple[FACTORS]; // the latter within the piece

uint64_t compute(uint64_t rounds)
{
	uint64_t digest = 0;
	uint32_t known = 0;
	for (uint64_t round = 0; round < rounds; round++) {
		const uint64_t first = round * 2 * PIECE + 1;
		memset(composite, 0, sizeof composite);
		if (round == 0)
			composite[0] = 1; // 1 is no prime
		for (uint32_t i = 0; i < known; i++) {
			uint32_t at = next_multiple[i];
			const uint32_t step = factor[i];
			for (; at + 3 * step < PIECE; at += 4 * step) {
				composite[at] = 1;
				composite[at + step] = 1;
				composite[at + 2 * step] = 1;
				composite[at + 3 * step] = 1;
			}
			for (; at < PIECE; at += step)
				composite[at] = 1;
			next_multiple[i] = at - PIECE;
		}
		// The first piece finds the factors of all others.
		for (uint32_t i = 1; round == 0 && i < PIECE && known < FACTORS; i++) {
			if (composite[i])
				continue;
			uint32_t prime = 2 * i + 1;
			uint64_t at = (uint64_t)prime * prime / 2;
			for (; at < PIECE; at += prime)
				composite[at] = 1;
			if (prime < PIECE) {
				factor[known] = prime;
				next_multiple[known++] = (uint32_t)(at - PIECE);
			}
		}
		uint32_t primes = 0;
		for (uint32_t i = 0; i < PIECE; i++)
			primes += !composite[i];
		digest = mix(digest, first + primes);
	}
	return digest;
}
