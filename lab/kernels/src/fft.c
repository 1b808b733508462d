// fft.c: the discrete Fourier transform of 4,096 complex numbers is a round:
// Stockham's method, which needs no reordering, four numbers at a time.

#include <string.h>

#include "kernel.h"

#define SIZE 4096

static double real[2][SIZE], imaginary[2][SIZE], cosine[SIZE], sine[SIZE];

// unit_circle fills the tables by halving angles: square roots are the same
// everywhere, and libraries' sines are not.
static void unit_circle(void)
{
	cosine[0] = 1, sine[0] = 0;
	double c = -1, s = 0; // of half a turn
	for (size_t span = SIZE / 2; span > 0; span /= 2) {
		for (size_t i = 0; i < SIZE; i += 2 * span) {
			cosine[i + span] = cosine[i] * c - sine[i] * s;
			sine[i + span] = sine[i] * c + cosine[i] * s;
		}
		s = __builtin_sqrt((1 - c) / 2);
		c = __builtin_sqrt((1 + c) / 2);
	}
}

// pass does a quarter of the way: it joins transforms of width numbers to ones
// of four times as many. (w1, w2, w3: the angle, its double and triple.)
static void pass(size_t width, const double *restrict xr, const double *restrict xi, double *restrict yr, double *restrict yi)
{
	const size_t quarter = SIZE / 4;
	for (size_t p = 0; p < quarter; p += width) {
		const double w1r = cosine[p], w1i = -sine[p], w2r = cosine[2 * p], w2i = -sine[2 * p], w3r = cosine[3 * p], w3i = -sine[3 * p];
		for (size_t q = p; q < p + width; q++) {
			const size_t to = q + 3 * p;
			double ar = xr[q], ai = xi[q], br = xr[q + quarter], bi = xi[q + quarter];
			double cr = xr[q + 2 * quarter], ci = xi[q + 2 * quarter], dr = xr[q + 3 * quarter], di = xi[q + 3 * quarter];
			double sr = ar + cr, si = ai + ci, tr = ar - cr, ti = ai - ci;
			double ur = br + dr, ui = bi + di, vr = bi - di, vi = dr - br; // v is -i(b-d)
			yr[to] = sr + ur;
			yi[to] = si + ui;
			yr[to + width] = (tr + vr) * w1r - (ti + vi) * w1i;
			yi[to + width] = (tr + vr) * w1i + (ti + vi) * w1r;
			yr[to + 2 * width] = (sr - ur) * w2r - (si - ui) * w2i;
			yi[to + 2 * width] = (sr - ur) * w2i + (si - ui) * w2r;
			yr[to + 3 * width] = (tr - vr) * w3r - (ti - vi) * w3i;
			yi[to + 3 * width] = (tr - vr) * w3i + (ti - vi) * w3r;
		}
	}
}

uint64_t compute(uint64_t rounds)
{
	uint64_t state = 1, digest = 0;
	unit_circle();
	for (size_t i = 0; i < SIZE; i++) {
		real[0][i] = next_unit(&state);
		imaginary[0][i] = next_unit(&state);
	}
	for (uint64_t round = 0; round < rounds; round++) {
		int from = 0;
		for (size_t width = 1; width < SIZE; width *= 4, from = !from)
			pass(width, real[from], imaginary[from], real[!from], imaginary[!from]);
		// Six passes end where they began. Scaled, the numbers keep their size.
		for (size_t i = 0; i < SIZE; i++) {
			real[0][i] /= 64;
			imaginary[0][i] /= 64;
		}
		digest = mix_bits(mix_bits(digest, real[0][round % SIZE]), imaginary[0][round % SIZE]);
	}
	return digest;
}
