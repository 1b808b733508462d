#version 460
#extension GL_GOOGLE_include_directive : require
// A product from dot products of four bytes, which nearly every card since 2016 has. Each thread computes 8 by 8 sums.
#include "common.glsl"
#include "product.glsl"

const uint THREADS = BM * BN / 64, Q = BK / 16, A_LOADS = BM * Q / THREADS, B_LOADS = BN * Q / THREADS;
shared ivec4 tile_a[Q * (BM + 2)], tile_b[Q * (BN + 2)];

void main()
{
	uint t = gl_LocalInvocationID.x, x = t % (BN / 8), y = t / (BN / 8);
	uint top = gl_WorkGroupID.x * BM, left = gl_WorkGroupID.y * BN, first = gl_WorkGroupID.z * share;
	int totals[64];
	[[unroll]] for (uint i = 0; i < 64; i++)
		totals[i] = 0;
	for (uint at = first; at < first + share; at += Q) {
		[[unroll]] for (uint l = 0; l < A_LOADS; l++)
			tile_a[t % Q * (BM + 2) + (t + l * THREADS) / Q] = from_a(top + (t + l * THREADS) / Q, at + t % Q);
		[[unroll]] for (uint l = 0; l < B_LOADS; l++)
			tile_b[t % Q * (BN + 2) + (t + l * THREADS) / Q] = from_b(left + (t + l * THREADS) / Q, at + t % Q);
		barrier();
		for (uint q = 0; q < Q; q++) {
			ivec4 weights[8];
			[[unroll]] for (uint j = 0; j < 8; j++)
				weights[j] = tile_b[q * (BN + 2) + x + j * (BN / 8)];
			[[unroll]] for (uint i = 0; i < 8; i++) {
				ivec4 levels = tile_a[q * (BM + 2) + y + i * (BM / 8)];
				[[unroll]] for (uint j = 0; j < 8; j++)
					totals[8 * i + j] += dot16(levels, weights[j]);
			}
		}
		barrier();
	}
	[[unroll]] for (uint i = 0; i < 64; i++)
		put(top + y + i / 8 * (BM / 8), left + x + i % 8 * (BN / 8), totals[i]);
}
