// Products with weights.
//
// Sheaf's integer product is several times as fast as that of floats, but it allows only one scale for each row, whereas
// Q8_0 has one for every 32 weights. So Q8_0 weights are rounded again, in place, when they are first used. A few weights
// and activations are far larger than the rest, and would leave those no bits, so both sides first go through a Hadamard
// transform, which spreads them out and cancels in the product. superblocks.cpp has Q4_K and Q6_K. Weights of other
// types are multiplied exactly, as floats.

#include <algorithm>
#include <cstring>
#include <numeric>
#include <string_view>
#include <unordered_set>

#include "matmul.h"
#include "operations.h"
#include "vector.h"

namespace {

constexpr size_t tile = 128; // outputs that are multiplied at once

// decode returns a row of weights as floats, and zeros for a row past the end.
void decode(const ggml_tensor *weights, size_t i, size_t i2, size_t i3, float *to)
{
	size_t inputs = weights->ne[0];
	if (i >= static_cast<size_t>(weights->ne[1]))
		std::fill_n(to, inputs, 0);
	else if (weights->type == GGML_TYPE_F32)
		std::copy_n(row<float>(weights, i, i2, i3), inputs, to);
	else if (weights->type == GGML_TYPE_F16 && inputs % lanes == 0)
		widen(row<void>(weights, i, i2, i3), to, inputs);
	else
		ggml_get_type_traits(weights->type)->to_float(row<void>(weights, i, i2, i3), to, inputs);
}

// multiply_floats computes the outputs from start on.
void multiply_floats(const ggml_tensor *node, size_t i2, size_t i3, size_t start)
{
	static std::vector<float> decoded, columns;
	const ggml_tensor *weights = node->src[0], *in = node->src[1];
	size_t inputs = weights->ne[0], outputs = weights->ne[1], tokens = in->ne[1], padded = whole_lanes(inputs);
	float *four = room(decoded, lanes * padded), *matrix = room(columns, padded * tile);
	for (size_t t = 0; t < tokens; t++)
		std::fill_n(row<float>(node, t, i2, i3) + start, outputs - start, 0);
	for (size_t first = start; first < outputs; first += tile) {
		size_t count = std::min(tile, outputs - first);
		for (size_t j = 0; j < count; j += lanes) {
			for (size_t lane = 0; lane < lanes; lane++)
				decode(weights, first + j + lane, i2 / (in->ne[2] / weights->ne[2]), i3 / (in->ne[3] / weights->ne[3]), four + lane * padded);
			transpose_rows(four, padded, padded, matrix + j, tile);
		}
		GGML_ASSERT(sheaf_matmul_f32(tokens, count, inputs, row<float>(in, 0, i2, i3), std::max(inputs, in->nb[1] / sizeof(float)),
					     matrix, tile, row<float>(node, 0, i2, i3) + first, outputs) == 0);
	}
}

// rotation returns the size of the Hadamard transform for a row, which is a multiple of 32 long.
size_t rotation(size_t inputs) { return std::min<size_t>(inputs & -inputs, 128); }

void butterfly(floats &a, floats &b)
{
	floats sum = a + b;
	b = a - b;
	a = sum;
}

// rotate applies the transform to each group of a row. Doing so twice multiplies the row by the size of a group.
void rotate(const float *from, size_t inputs, float *to)
{
	for (size_t i = 0; i < inputs; i += 4 * lanes) {
		floats a = load(from + i), b = load(from + i + 4), c = load(from + i + 8), d = load(from + i + 12);
		for (int pass = 0; pass < 2; pass++) {
			butterfly(a, b), butterfly(c, d), butterfly(a, c), butterfly(b, d);
			if (pass == 0)
				transpose(a, b, c, d);
		}
		store(to + i, a), store(to + i + 4, b), store(to + i + 8, c), store(to + i + 12, d);
	}
	for (size_t half = 4 * lanes; half < rotation(inputs); half *= 2)
		for (float *group = to; group < to + inputs; group += 2 * half)
			for (float *x = group; x < group + half; x += 2 * lanes) {
				floats a = load(x), b = load(x + half), c = load(x + lanes), d = load(x + half + lanes);
				butterfly(a, b), butterfly(c, d);
				store(x, a), store(x + half, b), store(x + lanes, c), store(x + half + lanes, d);
			}
}

// rotated_rows leaves up to three rows as they are, so that tiles have whole lanes.
size_t rotated_rows(const ggml_tensor *weights) { return weights->ne[1] / lanes * lanes; }

// Tile is a part of some rotated weights. It fits into the bytes that its rows had as Q8_0.
struct Tile {
	size_t count;   // of outputs
	int8_t *levels; // count for each input
	float *steps;   // one for each output

	Tile(const ggml_tensor *weights, size_t first)
	    : count(std::min(tile, rotated_rows(weights) - first)), levels(row<int8_t>(weights, first)),
	      steps(reinterpret_cast<float *>(levels + count * weights->ne[0]))
	{
	}
};

void rotate_tile(const ggml_tensor *weights, size_t first)
{
	static std::vector<float> decoded;
	static std::vector<int32_t> packed;
	size_t inputs = weights->ne[0];
	Tile to(weights, first);
	size_t words = to.count / lanes;
	float *four = room(decoded, lanes * inputs), steps[tile];
	int32_t *columns = room(packed, words * inputs);
	for (size_t j = 0; j < words; j++) {
		const float *rows[lanes];
		for (size_t lane = 0; lane < lanes; lane++) {
			float *x = four + lane * inputs;
			decode(weights, first + j * lanes + lane, 0, 0, x);
			rotate(x, inputs, x);
			rows[lane] = x;
		}
		store(steps + j * lanes, round_into_columns(rows, inputs, columns + j, words) / static_cast<float>(rotation(inputs)));
	}
	std::memcpy(to.levels, columns, to.count * inputs);
	std::copy_n(steps, to.count, to.steps);
}

std::unordered_set<const void *> rotated;

// use_levels reports whether some weights are multiplied as integers, and rotates them the first time. It goes by their
// names, because other weights may also be read in other ways.
bool use_levels(const ggml_tensor *weights)
{
	if (weights->type != GGML_TYPE_Q8_0 || weights->view_src != nullptr || !ggml_is_matrix(weights) || weights->ne[0] < 64)
		return false;
	if (is_rotated(weights))
		return true;
	std::string_view name = weights->name;
	name = name.substr(0, name.rfind(".weight"));
	name = name.substr(name.rfind('.') + 1);
	const std::string_view usual[] = {"token_embd", "output", "attn_q", "attn_k", "attn_v", "attn_qkv", "attn_output", "ffn_gate", "ffn_up", "ffn_down"};
	if (std::find(std::begin(usual), std::end(usual), name) == std::end(usual))
		return false;
	for (size_t first = 0; first < rotated_rows(weights); first += tile)
		rotate_tile(weights, first);
	rotated.insert(weights->data);
	return true;
}

// round_token rotates a token's activations, rounds them to levels, and returns their step.
float round_token(const float *from, size_t inputs, int8_t *to)
{
	static std::vector<float> buffer;
	float *x = room(buffer, inputs);
	rotate(from, inputs, x);
	float step = step_of(x, inputs);
	auto eight = [per_step = splat(1 / step)](const float *at) { return wasm_i16x8_narrow_i32x4((v128_t)levels(at, per_step), (v128_t)levels(at + 4, per_step)); };
	for (size_t i = 0; i < inputs; i += 4 * lanes)
		wasm_v128_store(to + i, wasm_i8x16_narrow_i16x8(eight(x + i), eight(x + i + 8)));
	return step;
}

void multiply_levels(const ggml_tensor *node, size_t i2, size_t i3)
{
	static std::vector<int8_t> rounded;
	static std::vector<float> token_steps;
	static std::vector<int32_t> products;
	const ggml_tensor *weights = node->src[0], *in = node->src[1];
	size_t inputs = weights->ne[0], outputs = rotated_rows(weights), tokens = in->ne[1];
	int8_t *activations = room(rounded, tokens * inputs);
	float *steps = room(token_steps, tokens);
	int32_t *sums = room(products, tokens * tile);
	for (size_t t = 0; t < tokens; t++)
		steps[t] = round_token(row<float>(in, t, i2, i3), inputs, activations + t * inputs);
	for (size_t first = 0; first < outputs; first += tile) {
		Tile part(weights, first);
		std::memset(sums, 0, tokens * part.count * sizeof *sums);
		GGML_ASSERT(sheaf_matmul_i8(tokens, part.count, inputs, activations, inputs, part.levels, part.count, sums, part.count) == 0);
		for (size_t t = 0; t < tokens; t++) {
			float *out = row<float>(node, t, i2, i3) + first;
			floats step = splat(steps[t]);
#pragma clang loop unroll_count(4)
			for (size_t j = 0; j < part.count; j += lanes)
				store(out + j, as_floats(sums + t * part.count + j) * step * load(part.steps + j));
		}
	}
}

bool has_superblocks(const ggml_tensor *weights) { return (weights->type == GGML_TYPE_Q4_K || weights->type == GGML_TYPE_Q6_K) && ggml_is_matrix(weights); }

void multiply_matrix(const ggml_tensor *node, size_t i2, size_t i3)
{
	const ggml_tensor *weights = node->src[0];
	if (has_superblocks(weights)) {
		multiply_superblocks(node, i2, i3);
	} else if (use_levels(weights)) {
		multiply_levels(node, i2, i3);
		multiply_floats(node, i2, i3, rotated_rows(weights));
	} else {
		multiply_floats(node, i2, i3, 0);
	}
}

// add_multiple adds a multiple of some floats to others.
void add_multiple(float *to, const float *from, float factor, size_t n)
{
	size_t i = 0;
#pragma clang loop unroll_count(4)
	for (; i + lanes <= n; i += lanes)
		store(to + i, load(to + i) + load(from + i) * factor);
	for (; i < n; i++)
		to[i] += from[i] * factor;
}

// In some models, the last layer's outputs all point in much the same direction, and are so long that rounding would drown
// out their differences. So that direction is multiplied exactly, once, and only the rest of each token is rounded. It
// comes from the first batch, which is always the same: see in_sandbox.
void multiply_logits(const ggml_tensor *node)
{
	static std::vector<float> direction, its_logits, rests, shares;
	const ggml_tensor *weights = node->src[0], *in = node->src[1];
	size_t inputs = weights->ne[0], outputs = weights->ne[1], tokens = in->ne[1];
	if (direction.empty()) {
		multiply_floats(node, 0, 0, 0);
		direction.assign(row<float>(in, 0), row<float>(in, 0) + inputs);
		its_logits.assign(row<float>(node, 0), row<float>(node, 0) + outputs);
		use_levels(weights); // now, because get_rows must read them in the same way in every later batch
		return;
	}
	ggml_tensor rest = *in, product = *node;
	rest.data = room(rests, tokens * inputs);
	rest.nb[1] = inputs * sizeof(float);
	product.src[1] = &rest;
	shares.resize(tokens);
	float square = std::inner_product(direction.begin(), direction.end(), direction.begin(), 0x1p-60F);
	for (size_t t = 0; t < tokens; t++) {
		shares[t] = std::inner_product(direction.begin(), direction.end(), row<float>(in, t), 0.0F) / square;
		std::copy_n(row<float>(in, t), inputs, row<float>(&rest, t));
		add_multiple(row<float>(&rest, t), direction.data(), -shares[t], inputs);
	}
	multiply_matrix(&product, 0, 0);
	for (size_t t = 0; t < tokens; t++)
		add_multiple(row<float>(node, t), its_logits.data(), shares[t], outputs);
}

} // namespace

bool is_rotated(const ggml_tensor *weights)
{
	return weights->type == GGML_TYPE_Q8_0 && rotated.count(weights->view_src != nullptr ? weights->view_src->data : weights->data) > 0;
}

bool multiply(ggml_tensor *node)
{
	const ggml_tensor *weights = node->src[0], *in = node->src[1];
	if (in->type != GGML_TYPE_F32 || in->nb[0] != sizeof(float) || weights->nb[0] != ggml_type_size(weights->type) || !ggml_is_contiguous(node))
		return false;
	if ((weights->view_src != nullptr && is_rotated(weights)) || (weights->type != GGML_TYPE_F32 && ggml_get_type_traits(weights->type)->to_float == nullptr))
		return false;
	std::string_view name = weights->name;
	if ((name == "output.weight" || name == "token_embd.weight") && ggml_is_matrix(in)) {
		multiply_logits(node);
		return true;
	}
	for (int64_t i3 = 0; i3 < in->ne[3]; i3++)
		for (int64_t i2 = 0; i2 < in->ne[2]; i2++)
			multiply_matrix(node, i2, i3);
	return true;
}

bool get_rows(ggml_tensor *node)
{
	const ggml_tensor *weights = node->src[0], *ids = node->src[1];
	if (!ggml_is_vector(ids) || node->type != GGML_TYPE_F32 || weights->view_src != nullptr || !is_rotated(weights))
		return false;
	size_t inputs = weights->ne[0];
	for (int64_t t = 0; t < ids->ne[0]; t++) {
		int32_t id = static_cast<const int32_t *>(ids->data)[t * ids->nb[0] / sizeof(int32_t)];
		GGML_ASSERT(id >= 0 && id < weights->ne[1]);
		float *out = row<float>(node, t);
		if (static_cast<size_t>(id) >= rotated_rows(weights)) {
			decode(weights, id, 0, 0, out);
			continue;
		}
		size_t j = id % tile;
		Tile part(weights, id - j);
		for (size_t i = 0; i < inputs; i++)
			out[i] = static_cast<float>(part.levels[i * part.count + j]) * part.steps[j];
		rotate(out, inputs, out);
	}
	return true;
}
