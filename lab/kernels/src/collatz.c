// collatz.c: how long is the way from a number to 1, if odd numbers are
// tripled and raised by one and even ones halved? A round is 1,024 numbers.

#include "kernel.h"

#define NUMBERS 1024

uint64_t compute(uint64_t rounds)
{
	uint64_t digest = 0;
	for (uint64_t round = 0; round < rounds; round++) {
		uint64_t longest = 0;
		for (uint64_t start = round * NUMBERS + 1; start <= (round + 1) * NUMBERS; start++) {
			uint64_t steps = 0;
			for (uint64_t n = start; n != 1; steps++)
				n = n % 2 == 0 ? n / 2 : 3 * n + 1;
			if (steps > longest)
				longest = steps;
		}
		digest = mix(digest, longest);
	}
	return digest;
}
