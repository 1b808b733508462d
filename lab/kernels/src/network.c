// network.c: a small neural network learns. A round is one step of gradient
// descent on 32 examples, with 64 inputs, 128 neurons and 16 outputs.

#include <string.h>

#include "kernel.h"

#define EXAMPLES 32
#define INPUTS 64
#define NEURONS 128
#define OUTPUTS 16
#define RATE (1.0f / 1024)

static float input[EXAMPLES][INPUTS], target[EXAMPLES][OUTPUTS];
static float first[INPUTS][NEURONS], second[NEURONS][OUTPUTS];

// spread adds each input's part to the outputs, four inputs at a time.
static inline void spread(size_t from, size_t to, const float *restrict in, const float *restrict weights, float *restrict out)
{
	for (size_t i = 0; i < from; i += 4) {
		const float *restrict w = weights + i * to;
		for (size_t j = 0; j < to; j++)
			out[j] += in[i] * w[j] + in[i + 1] * w[j + to] + in[i + 2] * w[j + 2 * to] + in[i + 3] * w[j + 3 * to];
	}
}

// learn moves the weights against the error that they made.
static inline void learn(size_t from, size_t to, const float *restrict in, const float *restrict error, float *restrict weights)
{
	for (size_t i = 0; i < from; i++) {
		const float step = in[i] * RATE;
		for (size_t j = 0; j < to; j++)
			weights[i * to + j] -= step * error[j];
	}
}

static void example(const float *in, const float *want)
{
	float hidden[NEURONS] = { 0 }, out[OUTPUTS] = { 0 }, blame[NEURONS];
	spread(INPUTS, NEURONS, in, first[0], hidden);
	for (size_t j = 0; j < NEURONS; j++)
		hidden[j] = hidden[j] > 0 ? hidden[j] : 0;
	spread(NEURONS, OUTPUTS, hidden, second[0], out);
	for (size_t k = 0; k < OUTPUTS; k++)
		out[k] -= want[k];
	for (size_t j = 0; j < NEURONS; j++) {
		float part[4] = { 0 };
		for (size_t k = 0; k < OUTPUTS; k += 4)
			for (size_t lane = 0; lane < 4; lane++)
				part[lane] += second[j][k + lane] * out[k + lane];
		blame[j] = hidden[j] > 0 ? (part[0] + part[1]) + (part[2] + part[3]) : 0;
	}
	learn(NEURONS, OUTPUTS, hidden, out, second[0]);
	learn(INPUTS, NEURONS, in, blame, first[0]);
}

static void fill(float *values, size_t n, uint64_t *state)
{
	for (size_t i = 0; i < n; i++)
		values[i] = (float)next_unit(state);
}

uint64_t compute(uint64_t rounds)
{
	uint64_t state = 1, digest = 0;
	fill(input[0], EXAMPLES * INPUTS, &state);
	fill(target[0], EXAMPLES * OUTPUTS, &state);
	fill(first[0], INPUTS * NEURONS, &state);
	fill(second[0], NEURONS * OUTPUTS, &state);
	for (uint64_t round = 0; round < rounds; round++)
		for (size_t i = 0; i < EXAMPLES; i++)
			example(input[i], target[i]);
	for (size_t j = 0; j < NEURONS; j++)
		digest = mix_bits(digest, (double)first[j % INPUTS][j]);
	return digest;
}
