#version 460
#extension GL_GOOGLE_include_directive : require
// A product on the matrix units of any maker. Each subgroup computes WM by WN sums, in units of TM by TN by TK.
// With NARROW, shared memory is addressed in steps of 8 bytes, for units with fewer than 16 terms.
#extension GL_KHR_cooperative_matrix : require
#extension GL_KHR_memory_scope_semantics : require
#include "common.glsl"
#include "product.glsl"

layout(constant_id = 4) const uint WM = 64;
layout(constant_id = 5) const uint WN = 64;
layout(constant_id = 6) const uint STAGES = 1;
layout(constant_id = 7) const uint TM = 16;
layout(constant_id = 8) const uint TN = 16;
layout(constant_id = 9) const uint TK = 32;
layout(constant_id = 10) const uint THREADS = 128;
const uint Q = BK / 16, A_LOADS = BM * Q / THREADS, B_LOADS = BN * Q / THREADS, ROWS = WM / TM, COLUMNS = WN / TN;

#ifdef NARROW
const uint PER_QUAD = 2;
#define Element ivec2
#define KEEP(at, quad) tiles[2 * (at)] = quad.xy, tiles[2 * (at) + 1] = quad.zw
#else
const uint PER_QUAD = 1;
#define Element ivec4
#define KEEP(at, quad) tiles[at] = quad
#endif

const uint STRIDE = Q + 1, WORDS = 4 / PER_QUAD; // the padding keeps rows in different banks
shared Element tiles[STAGES * (BM + BN) * STRIDE * PER_QUAD];

#define Sums coopmat<int, gl_ScopeSubgroup, TM, TN, gl_MatrixUseAccumulator>
#define FETCH(quad) \
	[[unroll]] for (uint l = 0; l < A_LOADS; l++) next_a[l] = from_a(top + (t + l * THREADS) / Q, (quad) + t % Q); \
	[[unroll]] for (uint l = 0; l < B_LOADS; l++) next_b[l] = from_b(left + (t + l * THREADS) / Q, (quad) + t % Q);

void main()
{
	uint t = gl_LocalInvocationID.x, y = gl_SubgroupID % (BM / WM) * WM, x = gl_SubgroupID / (BM / WM) * WN;
	uint top = gl_WorkGroupID.x * BM, left = gl_WorkGroupID.y * BN, first = gl_WorkGroupID.z * share;
	Sums totals[ROWS * COLUMNS];
	[[unroll]] for (uint i = 0; i < ROWS * COLUMNS; i++)
		totals[i] = Sums(0);
	ivec4 next_a[A_LOADS], next_b[B_LOADS];
	FETCH(first)
	for (uint at = first, stage = 0; at < first + share; at += Q, stage = (stage + 1) % STAGES) {
		uint tile_a = stage * (BM + BN), tile_b = tile_a + BM;
		if (STAGES == 1)
			barrier();
		[[unroll]] for (uint l = 0; l < A_LOADS; l++)
			KEEP((tile_a + (t + l * THREADS) / Q) * STRIDE + t % Q, next_a[l]);
		[[unroll]] for (uint l = 0; l < B_LOADS; l++)
			KEEP((tile_b + (t + l * THREADS) / Q) * STRIDE + t % Q, next_b[l]);
		barrier();
		FETCH(min(at + Q, first + share - Q))
		[[unroll]] for (uint q = 0; q < Q * PER_QUAD; q += TK * PER_QUAD / 16) {
			coopmat<int8_t, gl_ScopeSubgroup, TM, TK, gl_MatrixUseA> levels[ROWS];
			[[unroll]] for (uint i = 0; i < ROWS; i++)
				coopMatLoad(levels[i], tiles, (tile_a + y + i * TM) * STRIDE * PER_QUAD + q, STRIDE * PER_QUAD, gl_CooperativeMatrixLayoutRowMajor);
			[[unroll]] for (uint j = 0; j < COLUMNS; j++) {
				coopmat<int8_t, gl_ScopeSubgroup, TK, TN, gl_MatrixUseB> weights;
				coopMatLoad(weights, tiles, (tile_b + x + j * TN) * STRIDE * PER_QUAD + q, STRIDE * PER_QUAD, gl_CooperativeMatrixLayoutColumnMajor);
				[[unroll]] for (uint i = 0; i < ROWS; i++)
					totals[i * COLUMNS + j] = coopMatMulAdd(levels[i], weights, totals[i * COLUMNS + j]);
			}
		}
	}

	// Which thread holds which sum is not specified, so they pass through shared memory.
	barrier();
	uint mine = gl_SubgroupID * TM * TN;
	[[unroll]] for (uint i = 0; i < ROWS * COLUMNS; i++) {
		coopMatStore(totals[i], tiles, mine / WORDS, TN / WORDS, gl_CooperativeMatrixLayoutRowMajor);
		subgroupBarrier();
		for (uint e = gl_SubgroupInvocationID; e < TM * TN; e += gl_SubgroupSize)
			put(top + y + i / COLUMNS * TM + e / TN, left + x + i % COLUMNS * TN + e % TN, tiles[(mine + e) / WORDS][e % WORDS]);
		subgroupBarrier();
	}
}
