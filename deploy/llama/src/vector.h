// Arithmetic on four floats at a time. Every lane is computed alike, so a result does not depend on a value's position.
#pragma once

#include <cstddef>
#include <cstdint>
#include <wasm_simd128.h>

using floats = float __attribute__((vector_size(16)));
using integers = int32_t __attribute__((vector_size(16)));

constexpr size_t lanes = 4;

constexpr size_t whole_lanes(size_t n) { return (n + lanes - 1) / lanes * lanes; }

inline floats load(const float *from) { return (floats)wasm_v128_load(from); }
inline floats as_floats(const int32_t *from) { return (floats)wasm_f32x4_convert_i32x4(wasm_v128_load(from)); }
inline void store(float *to, floats x) { wasm_v128_store(to, (v128_t)x); }
inline floats splat(float x) { return floats{x, x, x, x}; }
inline floats size(floats x) { return (floats)wasm_f32x4_abs((v128_t)x); }
inline floats larger(floats a, floats b) { return (floats)wasm_f32x4_pmax((v128_t)a, (v128_t)b); }
inline floats smaller(floats a, floats b) { return (floats)wasm_f32x4_pmin((v128_t)a, (v128_t)b); }

inline float largest_lane(floats x)
{
	x = larger(x, __builtin_shufflevector(x, x, 2, 3, 0, 1));
	return larger(x, __builtin_shufflevector(x, x, 1, 0, 3, 2))[0];
}

// Adding this rounds a small float to an integer, which is then in the low bits of the sum.
constexpr float rounder = 0x1.8p23F;

// exponential returns e to the power of x, within two units in the last place. It is exactly 0 below -87.7.
inline floats exponential(floats x)
{
	x = smaller(larger(x, splat(-88)), splat(88));
	floats rounded = x * 1.44269504F + rounder;
	floats n = rounded - rounder;
	floats r = x - n * 0.693359375F + n * 2.12194440e-4F;
	floats series = ((((r * 1.3981999507e-3F + 8.3334519073e-3F) * r + 4.1665795894e-2F) * r + 1.6666665459e-1F) * r + 0.5F) * (r * r) + r + 1;
	return series * (floats)(((integers)rounded + 127) << 23);
}

// widen converts finite half-precision numbers. n is a multiple of lanes.
inline void widen(const void *halves, float *to, size_t n)
{
#pragma clang loop unroll_count(4)
	for (size_t i = 0; i < n; i += lanes) {
		auto bits = (integers)wasm_i32x4_load16x4(static_cast<const uint16_t *>(halves) + i) << 13;
		store(to + i, (floats)(bits & static_cast<int32_t>(0x8fffe000)) * 0x1p112F);
	}
}

// transpose turns four rows into four columns.
inline void transpose(floats &a, floats &b, floats &c, floats &d)
{
	floats ab_low = __builtin_shufflevector(a, b, 0, 4, 1, 5), ab_high = __builtin_shufflevector(a, b, 2, 6, 3, 7);
	floats cd_low = __builtin_shufflevector(c, d, 0, 4, 1, 5), cd_high = __builtin_shufflevector(c, d, 2, 6, 3, 7);
	a = __builtin_shufflevector(ab_low, cd_low, 0, 1, 4, 5);
	b = __builtin_shufflevector(ab_low, cd_low, 2, 3, 6, 7);
	c = __builtin_shufflevector(ab_high, cd_high, 0, 1, 4, 5);
	d = __builtin_shufflevector(ab_high, cd_high, 2, 3, 6, 7);
}

// transpose_rows writes four rows of n floats as four columns. n is a multiple of lanes.
inline void transpose_rows(const float *from, size_t from_stride, size_t n, float *to, size_t to_stride)
{
	for (const float *end = from + n; from < end; from += lanes, to += lanes * to_stride) {
		floats a = load(from), b = load(from + from_stride), c = load(from + 2 * from_stride), d = load(from + 3 * from_stride);
		transpose(a, b, c, d);
		store(to, a);
		store(to + to_stride, b);
		store(to + 2 * to_stride, c);
		store(to + 3 * to_stride, d);
	}
}

// step_of returns the distance between levels, if some floats are rounded to those from -127 to 127. n is a multiple of 16.
inline float step_of(const float *x, size_t n)
{
	floats most = splat(0x1p-60F); // so that zeros have one, too
	for (const float *end = x + n; x < end; x += 4 * lanes)
		most = larger(most, larger(larger(size(load(x)), size(load(x + 4))), larger(size(load(x + 8)), size(load(x + 12)))));
	return largest_lane(most) / 127;
}

inline integers nearest(floats x) { return (integers)(x + rounder) - (integers)splat(rounder); }
inline integers levels(const float *x, floats per_step) { return nearest(load(x) * per_step); }

// round_into_columns rounds four rows to levels, writes them as four columns of bytes, and returns their steps.
inline floats round_into_columns(const float *const rows[lanes], size_t n, int32_t *to, size_t to_stride)
{
	floats steps = {step_of(rows[0], n), step_of(rows[1], n), step_of(rows[2], n), step_of(rows[3], n)}, per_step = 1 / steps;
	for (size_t i = 0; i < n; i += lanes) {
		auto byte = [&](int lane) { return (levels(rows[lane] + i, splat(per_step[lane])) & 255) << 8 * lane; };
		integers words = byte(0) | byte(1) | byte(2) | byte(3);
		for (size_t lane = 0; lane < lanes; lane++)
			to[(i + lane) * to_stride] = words[lane];
	}
	return steps;
}
