// Attention. The cache holds many sequences, so each run of tokens first gathers the cells that it may see. They stay in
// the order of the cache, which the engine keeps equal to the order of their positions.

#include <algorithm>
#include <cmath>
#include <cstring>

#include "matmul.h"
#include "operations.h"
#include "vector.h"

namespace {

constexpr uint16_t hidden = 0xfc00; // minus infinity, in half precision
constexpr size_t longest_run = 64;

// Run is some consecutive tokens of one stream that see much the same cells.
struct Run {
	size_t stream = 0, first = 0, tokens = 0;
	std::vector<size_t> cells; // the mask's columns that any of them sees
};

// visible lists the columns that a token sees.
void visible(const ggml_tensor *mask, size_t stream, size_t token, std::vector<size_t> &cells)
{
	const auto *marks = row<const uint16_t>(mask, token, 0, stream % mask->ne[3]);
	size_t n = mask->ne[0];
	cells.clear();
	for (size_t i = 0; i < n; i++) {
		while (i + 8 < n && !wasm_v128_any_true(wasm_v128_load(marks + i) ^ wasm_u16x8_splat(hidden)))
			i += 8;
		if (marks[i] != hidden)
			cells.push_back(i);
	}
}

// extend makes the longest run from its first token on. Tokens of different sequences have no cell in common.
void extend(Run &run, const ggml_tensor *mask, size_t tokens)
{
	static std::vector<size_t> more, both;
	visible(mask, run.stream, run.first, run.cells);
	for (run.tokens = 1; run.tokens < longest_run && run.first + run.tokens < tokens && !run.cells.empty(); run.tokens++) {
		if (row<const uint16_t>(mask, run.first + run.tokens, 0, run.stream % mask->ne[3])[run.cells.back()] == hidden)
			break;
		visible(mask, run.stream, run.first + run.tokens, more);
		both.clear();
		std::set_union(run.cells.begin(), run.cells.end(), more.begin(), more.end(), std::back_inserter(both));
		run.cells.swap(both);
	}
}

// gather returns the keys or values in the run's cells, one head after another. It reads each cell's heads together,
// because the cache is far larger than the processor's.
const float *gather(const ggml_tensor *node, const ggml_tensor *cache, const Run &run, std::vector<float> &buffer)
{
	const ggml_tensor *places = node->src[5];
	size_t size = cache->ne[0], heads = cache->ne[2], cells = run.cells.size(), stream = run.stream / (node->src[0]->ne[3] / cache->ne[3]);
	float *rows = room(buffer, heads * cells * size);
	for (size_t c = 0; c < cells; c++) {
		size_t place = places != nullptr ? std::max(0, row<const int32_t>(places, run.stream)[run.cells[c]]) : run.cells[c];
		for (size_t head = 0; head < heads; head++)
			widen(row<void>(cache, place, head, stream), rows + (head * cells + c) * size, size);
	}
	return rows;
}

// Queries are those of a run that share a head of the cache, with the heads of each token side by side.
struct Queries {
	size_t heads, count, width; // width has room for whole lanes
};

// bias_of returns the mask for the run, with a row for each cell and a column for each query.
const float *bias_of(const ggml_tensor *mask, const Run &run, Queries queries)
{
	static std::vector<float> buffer;
	float *bias = room(buffer, run.cells.size() * queries.width);
	std::memset(bias, 0, run.cells.size() * queries.width * sizeof *bias);
	for (size_t t = 0; t < run.tokens; t++) {
		const auto *marks = row<const uint16_t>(mask, run.first + t, 0, run.stream % mask->ne[3]);
		for (size_t c = 0; c < run.cells.size(); c++)
			if (uint16_t mark = marks[run.cells[c]]; mark != 0)
				std::fill_n(bias + c * queries.width + t * queries.heads, queries.heads, mark == hidden ? -INFINITY : ggml_fp16_to_fp32(mark));
	}
	return bias;
}

// soften turns four columns of scores into weights, and returns their sums.
floats soften(float *scores, size_t cells, size_t stride)
{
	floats most = splat(-0x1p100F), sum = splat(0);
	for (size_t c = 0; c < cells; c++)
		most = larger(most, load(scores + c * stride));
	for (size_t c = 0; c < cells; c++) {
		floats weight = exponential(load(scores + c * stride) - most);
		weight = (floats)((integers)weight & (weight > 0x1p-60F)); // subnormal products are slow
		store(scores + c * stride, weight);
		sum += weight;
	}
	return sum;
}

void attend_head(const ggml_tensor *node, const Run &run, Queries queries, size_t head, const float *bias, const float *keys, const float *values)
{
	static std::vector<float> columns, score_room, weight_room, mixed, sum_room;
	const ggml_tensor *q = node->src[0], *k = node->src[1], *v = node->src[2];
	size_t cells = run.cells.size(), padded = whole_lanes(cells), key_size = k->ne[0], value_size = v->ne[0], width = queries.width;
	float scale = 0;
	std::memcpy(&scale, node->op_params, sizeof scale);

	float *query_columns = room(columns, key_size * width);
	for (size_t j = 0; j < width; j += lanes) {
		auto query = [&](size_t lane) {
			size_t i = std::min(j + lane, queries.count - 1);
			return row<const float>(q, run.first + i / queries.heads, head * queries.heads + i % queries.heads, run.stream);
		};
		const float *four[] = {query(0), query(1), query(2), query(3)};
		for (size_t i = 0; i < key_size; i += lanes) {
			floats a = load(four[0] + i), b = load(four[1] + i), c = load(four[2] + i), d = load(four[3] + i);
			transpose(a, b, c, d);
			float *to = query_columns + i * width + j;
			store(to, a * scale), store(to + width, b * scale), store(to + 2 * width, c * scale), store(to + 3 * width, d * scale);
		}
	}

	// The bias is added last, since a sum that starts from it would be rounded differently.
	float *scores = room(score_room, padded * width);
	std::memset(scores, 0, cells * width * sizeof *scores);
	GGML_ASSERT(sheaf_matmul_f32(cells, width, key_size, keys + head * cells * key_size, key_size, query_columns, width, scores, width) == 0);
	for (size_t i = 0; i < cells * width; i += lanes)
		store(scores + i, load(scores + i) + load(bias + i));

	float *sums = room(sum_room, width), *weights = room(weight_room, width * padded);
	for (size_t j = 0; j < width; j += lanes)
		store(sums + j, soften(scores + j, cells, width));
	for (size_t c = 0; c < padded; c += lanes)
		transpose_rows(scores + c * width, width, width, weights + c, padded);

	float *out = room(mixed, queries.count * value_size);
	std::memset(out, 0, queries.count * value_size * sizeof *out);
	GGML_ASSERT(sheaf_matmul_f32(queries.count, value_size, cells, weights, padded, values + head * cells * value_size, value_size, out, value_size) == 0);
	for (size_t j = 0; j < queries.count; j++) {
		float *to = row<float>(node, head * queries.heads + j % queries.heads, run.first + j / queries.heads, run.stream);
		floats factor = splat(sums[j] > 0 ? 1 / sums[j] : 0);
		for (size_t i = 0; i < value_size; i += lanes)
			store(to + i, load(out + j * value_size + i) * factor);
	}
}

} // namespace

bool attend(ggml_tensor *node)
{
	const ggml_tensor *q = node->src[0], *k = node->src[1], *v = node->src[2], *mask = node->src[3];
	bool is_plain = node->op_params[1] == 0 && node->op_params[2] == 0 && node->src[4] == nullptr; // no ALiBi, cap or sinks
	if (!is_plain || mask == nullptr || mask->ne[2] != 1 || q->type != GGML_TYPE_F32 || k->type != GGML_TYPE_F16 || v->type != GGML_TYPE_F16 ||
	    k->ne[2] != v->ne[2] || k->ne[0] % lanes != 0 || v->ne[0] % lanes != 0)
		return false;
	static Run run;
	static std::vector<float> key_room, value_room;
	size_t tokens = q->ne[1], heads = q->ne[2] / k->ne[2];
	for (run.stream = 0; run.stream < static_cast<size_t>(q->ne[3]); run.stream++)
		for (run.first = 0; run.first < tokens; run.first += run.tokens) {
			extend(run, mask, tokens);
			Queries queries{heads, run.tokens * heads, whole_lanes(run.tokens * heads)};
			const float *bias = bias_of(mask, run, queries), *keys = gather(node, k, run, key_room), *values = gather(node, v, run, value_room);
			for (int64_t head = 0; head < k->ne[2]; head++)
				attend_head(node, run, queries, head, bias, keys, values);
		}
	return true;
}
