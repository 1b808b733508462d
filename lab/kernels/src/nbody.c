// nbody.c: 64 bodies attract each other; a round is 16 steps of the leapfrog
// method. Each coordinate has an array of its own, so that neighbours are
// computed side by side.

#include "kernel.h"

#define BODIES 64
#define STEPS 16

static double x[BODIES], y[BODIES], z[BODIES], vx[BODIES], vy[BODIES], vz[BODIES], mass[BODIES];

static void accelerate(double dt)
{
	double ax[BODIES] = { 0 }, ay[BODIES] = { 0 }, az[BODIES] = { 0 };
	for (int j = 0; j < BODIES; j++) {
		const double xj = x[j], yj = y[j], zj = z[j], mj = mass[j];
		for (int i = 0; i < BODIES; i++) {
			double dx = xj - x[i], dy = yj - y[i], dz = zj - z[i];
			double square = dx * dx + dy * dy + dz * dz + 0.01; // softened: bodies never meet
			double pull = mj / (square * __builtin_sqrt(square));
			ax[i] += dx * pull;
			ay[i] += dy * pull;
			az[i] += dz * pull;
		}
	}
	for (int i = 0; i < BODIES; i++) {
		vx[i] += ax[i] * dt;
		vy[i] += ay[i] * dt;
		vz[i] += az[i] * dt;
	}
}

static void drift(double dt)
{
	for (int i = 0; i < BODIES; i++) {
		x[i] += vx[i] * dt;
		y[i] += vy[i] * dt;
		z[i] += vz[i] * dt;
	}
}

uint64_t compute(uint64_t rounds)
{
	const double dt = 1.0 / 1024;
	uint64_t state = 1, digest = 0;
	for (int i = 0; i < BODIES; i++) {
		x[i] = next_unit(&state);
		y[i] = next_unit(&state);
		z[i] = next_unit(&state);
		mass[i] = (next_unit(&state) + 1) / BODIES;
	}
	for (uint64_t step = 0; step < rounds * STEPS; step++) {
		drift(dt / 2);
		accelerate(dt);
		drift(dt / 2);
	}
	for (int i = 0; i < BODIES; i++)
		digest = mix_bits(mix_bits(mix_bits(digest, x[i]), y[i]), z[i]);
	return digest;
}
