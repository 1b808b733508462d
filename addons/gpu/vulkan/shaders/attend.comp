#version 460
#extension GL_GOOGLE_include_directive : require
// Attend. A work group of 128 threads takes up to QUERIES queries of a run that share a head of the cache. For the scores, a
// thread has one key of a block and half of the queries; for the result, it has every 128th component.
#include "common.glsl"
#include "cache.glsl"
#include "parts.glsl"

layout(constant_id = 2) const uint QUERIES = 16;
layout(push_constant) uniform Arguments {
	Floats result; Vectors queries; Quads keys; Quads values; Floats steps; Quads runs; Words spans;
	layout(offset = 64) uint cells; uint group, sharing;
	float query_factor;
};

const uint HALF = QUERIES / 2, MINE = QUERIES * SIZE / 128;
const float UNSEEN = -1.2676506e30;
shared ivec4 high[QUERIES * PARTS], low[QUERIES * PARTS], weights[QUERIES * 4];
shared int top[QUERIES], most[QUERIES], sum[QUERIES];
shared uint first_seen[QUERIES], end_seen[QUERIES];
shared float query_step[QUERIES], fade[QUERIES], weight_step[QUERIES], factor[QUERIES];

uvec4 run; // its first row, the number of rows, its first cell and the end

// Beyond the run's end, its last query is repeated.
uint number_of(uint q) { return min(gl_WorkGroupID.z * QUERIES + q, run.y * sharing - 1); }
uint row_of(uint q) { return run.x + number_of(q) / sharing; }
uint start_of(uint q) { return ((row_of(q) * gl_NumWorkGroups.x + gl_WorkGroupID.x) * sharing + number_of(q) % sharing) * SIZE; }

void round_queries(uint t)
{
	const uint TURNS = (QUERIES * PARTS + 127) / 128;
	Part x[TURNS];
	[[unroll]] for (uint turn = 0; turn < TURNS; turn++) {
		uint i = 128 * turn + t, q = min(i / PARTS, QUERIES - 1);
		x[turn] = rotate(load(queries, start_of(q) + i % PARTS * 16), group);
		if (i < QUERIES * PARTS)
			atomicMax(most[q], largest(x[turn]));
	}
	barrier();
	[[unroll]] for (uint turn = 0; turn < TURNS; turn++) {
		uint i = 128 * turn + t;
		if (i < QUERIES * PARTS)
			level_finely(x[turn], intBitsToFloat(most[i / PARTS]), high[i], low[i]);
	}
	barrier();
}

void score(uint t, uint cell, out float scores[HALF])
{
	int coarse[HALF], fine[HALF];
	[[unroll]] for (uint i = 0; i < HALF; i++)
		coarse[i] = fine[i] = 0;
	for (uint p = 0; p < PARTS; p++) {
		ivec4 key_high = keys.at[key_quad(cell, p)], key_low = keys.at[key_quad(cell, PARTS + p)];
		[[unroll]] for (uint i = 0; i < HALF; i++) {
			uint at = (2 * i + t / BLOCK) * PARTS + p;
			coarse[i] += dot16(high[at], key_high);
			fine[i] += dot16(high[at], key_low) + dot16(low[at], key_high);
		}
	}
	float key_step = steps.at[2 * cell];
	[[unroll]] for (uint i = 0; i < HALF; i++)
		scores[i] = mul(float(128 * coarse[i] + fine[i]), mul(query_step[2 * i + t / BLOCK], key_step));
}

void main()
{
	uint t = THREAD, key = t % BLOCK;
	run = runs.at[gl_WorkGroupID.y];
	if (t < QUERIES) {
		first_seen[t] = spans.at[2 * row_of(t)];
		end_seen[t] = spans.at[2 * row_of(t) + 1];
		most[t] = TINY_BITS;
	}
	barrier();
	round_queries(t);
	if (t < QUERIES) {
		query_step[t] = mul(step_of(intBitsToFloat(most[t])), query_factor);
		top[t] = ordered(floatBitsToInt(UNSEEN));
		most[t] = TINY_BITS;
		sum[t] = 0;
	}
	barrier();

	float before = UNSEEN, total = 0, mixed[MINE];
	[[unroll]] for (uint i = 0; i < MINE; i++)
		mixed[i] = 0;
	for (uint first = run.z / BLOCK * BLOCK; first < run.w; first += BLOCK) {
		uint block = gl_WorkGroupID.x * cells + first;
		float x[HALF], value_step = steps.at[2 * (block + key) + 1];
		score(t, block + key, x);
		[[unroll]] for (uint i = 0; i < HALF; i++) {
			uint q = 2 * i + t / BLOCK;
			if (first + key < first_seen[q] || first + key >= end_seen[q])
				x[i] = UNSEEN;
			int best = subgroupMax(ordered(floatBitsToInt(x[i])));
			if (subgroupElect())
				atomicMax(top[q], best);
		}
		barrier();
		[[unroll]] for (uint i = 0; i < HALF; i++) {
			uint q = 2 * i + t / BLOCK;
			float share = x[i] == UNSEEN ? 0 : power(sub(x[i], intBitsToFloat(ordered(top[q]))));
			x[i] = mul(share, value_step);
			int heaviest = subgroupMax(magnitude(x[i])), shares = subgroupAdd(int(mul(share, TWO_24)));
			if (subgroupElect()) {
				atomicMax(most[q], heaviest);
				atomicAdd(sum[q], shares);
			}
		}
		barrier();
		if (t < QUERIES) {
			float now = intBitsToFloat(ordered(top[t])), heaviest = intBitsToFloat(most[t]);
			fade[t] = power(sub(before, now));
			weight_step[t] = step_of(heaviest);
			factor[t] = mul(reciprocal(heaviest), 127);
			total = add(mul(total, fade[t]), float(sum[t]));
			before = now;
			most[t] = TINY_BITS;
			sum[t] = 0;
		}
		barrier();
		[[unroll]] for (uint i = 0; i < HALF; i++) {
			uint q = 2 * i + t / BLOCK;
			int word = nearest(mul(x[i], factor[q])) << 8 * (key % 4);
			word |= subgroupShuffleXor(word, 1);
			word |= subgroupShuffleXor(word, 2);
			if (key % 4 == 0)
				weights[4 * q + key / 16][key / 4 % 4] = word;
		}
		barrier();
		ivec4 found[4];
		[[unroll]] for (uint i = 0; i < MINE; i++) {
			uint q = (128 * i + t) / SIZE;
			int product = 0;
			[[unroll]] for (uint p = 0; p < 4; p++) {
				if (i == 0 || 128 % SIZE != 0) // else the thread's component stays the same
					found[p] = values.at[value_quad(block + 16 * p, (128 * i + t) % SIZE)];
				product += dot16(weights[4 * q + p], found[p]);
			}
			mixed[i] = add(mul(mixed[i], fade[q]), mul(float(product), weight_step[q]));
		}
	}
	if (t < QUERIES)
		factor[t] = mul(reciprocal(total), TWO_24);
	barrier();
	[[unroll]] for (uint i = 0; i < MINE; i++) {
		uint q = (128 * i + t) / SIZE;
		if (gl_WorkGroupID.z * QUERIES + q < run.y * sharing)
			result.at[start_of(q) + (128 * i + t) % SIZE] = limit(mul(mixed[i], factor[q]));
	}
}
