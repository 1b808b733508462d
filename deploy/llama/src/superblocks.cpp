// Products with Q4_K and Q6_K weights, which make up most Q4_K_M files. There is no room to keep them as bytes, so each batch
// expands them again, a tile at a time. Weights and activations both get one scale for each superblock of 256 inputs.
// Upstream rounds the activations in the same way, and 8 bits add little to the weights' own error.

#include <algorithm>
#include <cstring>

#define GGML_COMMON_DECL_CPP
#include "ggml-common.h"
#include "matmul.h"
#include "operations.h"
#include "vector.h"

namespace {

constexpr size_t tile = 128; // outputs that are multiplied at once

using pairs = uint16_t __attribute__((vector_size(16))); // of bytes

pairs load_pairs(const uint8_t *from) { return (pairs)wasm_v128_load(from); }

// store_levels maps 16 quantized weights to levels. The slope and the offset are in 256ths of a level, and only their low halves count.
void store_levels(int8_t *to, pairs quants, const int32_t &slope, const int32_t &offset)
{
	auto a = (pairs)wasm_v128_load16_splat(&slope), b = (pairs)wasm_v128_load16_splat(&offset);
	wasm_v128_store(to, (v128_t)((((quants & 255) * a + b) >> 8) | (((quants >> 8) * a + b) & 0xff00)));
}

constexpr int32_t half_level = 128;

floats bytes_as_floats(uint32_t bytes)
{
	return __builtin_convertvector((integers)wasm_i32x4_extend_low_i16x8(wasm_i16x8_extend_low_i8x16(wasm_u32x4_splat(bytes))), floats);
}

// expand writes a superblock's levels, and returns their step.
float expand(const block_q4_K &block, int8_t *to)
{
	float factors[lanes]; // of the scales and of the minimums
	widen(&block, factors, lanes);
	uint32_t packed[3]; // eight scales and eight minimums, of six bits each
	std::memcpy(packed, block.scales, sizeof packed);
	auto later = [&](int which) { return ((packed[2] >> 4 * which) & 0x0f0f0f0f) | ((packed[which] >> 2) & 0x30303030); };
	floats scales[] = {bytes_as_floats(packed[0] & 0x3f3f3f3f) * factors[0], bytes_as_floats(later(0)) * factors[0]};
	floats minimums[] = {bytes_as_floats(packed[1] & 0x3f3f3f3f) * factors[1], bytes_as_floats(later(1)) * factors[1]};
	auto extreme = [&](int i) { return larger(size(minimums[i]), size(scales[i] * 15 - minimums[i])); };
	float step = largest_lane(larger(larger(extreme(0), extreme(1)), splat(0x1p-60F))) / 127;

	int32_t slopes[8], offsets[8];
	for (int i = 0; i < 2; i++) {
		wasm_v128_store(slopes + lanes * i, (v128_t)nearest(scales[i] * (256 / step)));
		wasm_v128_store(offsets + lanes * i, (v128_t)(half_level - nearest(minimums[i] * (256 / step))));
	}
#pragma clang loop unroll(full)
	for (size_t i = 0; i < 8; i++) {
		size_t low = i / 2 * 2;
		pairs quants = load_pairs(block.qs + 16 * i);
		int8_t *at = to + 32 * low + 16 * (i % 2);
		store_levels(at, quants & 0x0f0f, slopes[low], offsets[low]);
		store_levels(at + 32, (quants >> 4) & 0x0f0f, slopes[low + 1], offsets[low + 1]);
	}
	return step;
}

float expand(const block_q6_K &block, int8_t *to)
{
	uint32_t packed[4];
	std::memcpy(packed, block.scales, sizeof packed);
	auto extreme = [&](int i) { return size(bytes_as_floats(packed[i])); };
	float most = std::max(1.0F, largest_lane(larger(larger(extreme(0), extreme(1)), larger(extreme(2), extreme(3)))));

	int32_t slopes[16], offsets[16];
	for (int i = 0; i < 4; i++) {
		integers slope = nearest(bytes_as_floats(packed[i]) * (127 * 256 / 32 / most));
		wasm_v128_store(slopes + lanes * i, (v128_t)slope);
		wasm_v128_store(offsets + lanes * i, (v128_t)(half_level - (slope << 5))); // the quants are stored with 32 added
	}
#pragma clang loop unroll(full)
	for (size_t i = 0; i < 16; i++) {
		size_t half = i / 8, quarter = i % 8 / 2, at = 16 * (i % 2);
		pairs low = load_pairs(block.ql + 64 * half + 32 * (quarter % 2) + at) >> 4 * (quarter / 2);
		pairs high = load_pairs(block.qh + 32 * half + at) >> 2 * quarter;
		store_levels(to + 16 * i, (low & 0x0f0f) | ((high & 0x0303) << 4), slopes[i], offsets[i]);
	}
	return ggml_fp16_to_fp32(block.d) * most * 32 / 127;
}

} // namespace

// The weights are the left factor, since their rows then need no transposing. So the product has a column for each token.
void multiply_superblocks(const ggml_tensor *node, size_t i2, size_t i3)
{
	static std::vector<int32_t> rounded, products;
	static std::vector<float> step_room, total_room, transposed;
	static int8_t expanded[tile * QK_K];
	const ggml_tensor *weights = node->src[0], *in = node->src[1];
	size_t blocks = weights->ne[0] / QK_K, outputs = weights->ne[1], tokens = in->ne[1], width = whole_lanes(tokens), words = width / lanes;
	int32_t *activations = room(rounded, blocks * QK_K * words), *sums = room(products, tile * width);
	float *token_steps = room(step_room, blocks * width), *totals = room(total_room, tile * width), *rows = room(transposed, width * tile);

	for (size_t t = 0; t < width; t += lanes)
		for (size_t b = 0; b < blocks; b++) {
			auto token = [&](size_t lane) { return row<const float>(in, std::min(t + lane, tokens - 1), i2, i3) + b * QK_K; };
			const float *four[] = {token(0), token(1), token(2), token(3)};
			store(token_steps + b * width + t, round_into_columns(four, QK_K, activations + b * QK_K * words + t / lanes, words));
		}

	for (size_t first = 0; first < outputs; first += tile) {
		size_t count = std::min(tile, outputs - first);
		std::memset(totals, 0, count * width * sizeof *totals);
		for (size_t b = 0; b < blocks; b++) {
			float steps[tile];
			for (size_t j = 0; j < count; j++)
				steps[j] = weights->type == GGML_TYPE_Q4_K ? expand(row<block_q4_K>(weights, first + j)[b], expanded + j * QK_K)
									   : expand(row<block_q6_K>(weights, first + j)[b], expanded + j * QK_K);
			std::memset(sums, 0, count * width * sizeof *sums);
			const auto *columns = reinterpret_cast<const int8_t *>(activations + b * QK_K * words);
			GGML_ASSERT(sheaf_matmul_i8(count, width, QK_K, expanded, QK_K, columns, width, sums, width) == 0);
			for (size_t j = 0; j < count; j++) {
				floats step = splat(steps[j]);
				float *total = totals + j * width;
#pragma clang loop unroll_count(4)
				for (size_t t = 0; t < width; t += lanes)
					store(total + t, load(total + t) + as_floats(sums + j * width + t) * load(token_steps + b * width + t) * step);
			}
		}
		for (size_t j = 0; j < count; j += lanes)
			transpose_rows(totals + j * width, width, width, rows + j, tile);
		for (size_t t = 0; t < tokens; t++)
			std::copy_n(rows + t * tile, count, row<float>(node, t, i2, i3) + first);
	}
}
