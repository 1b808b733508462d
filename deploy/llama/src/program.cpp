#include "program.h"

#include <algorithm>
#include <tuple>

#include "ggml-cpp.h"
#include "ggml-cpu.h"

namespace {

bool is_value(const Program::Tensor &t) { return t.rows == Rows::tokens || t.rows == Rows::outputs; }

// last_uses drops the steps that the result does not need, and returns the last step that reads each tensor.
std::map<uint32_t, const Program::Step *> last_uses(Program &program)
{
	std::vector<bool> needed(program.tensors.size());
	std::vector<Program::Step> kept;
	needed[program.result] = true;
	for (auto step = program.steps.rbegin(); step != program.steps.rend(); ++step)
		if (needed[step->op.out]) {
			needed[step->op.a] = needed[step->op.b] = needed[step->op.c] = true;
			kept.push_back(*step);
		}
	program.steps.assign(kept.rbegin(), kept.rend());
	std::map<uint32_t, const Program::Step *> last;
	for (const Program::Step &step : program.steps)
		last[step.op.a] = last[step.op.b] = last[step.op.c] = &step;
	return last;
}

} // namespace

void share_tensors(Program &program)
{
	auto last = last_uses(program);
	auto shape = [&](uint32_t t) { return std::tuple(program.tensors[t].kind, program.tensors[t].rows, program.tensors[t].width); };
	std::map<decltype(shape(0)), std::vector<uint32_t>> spare;
	std::map<uint32_t, uint32_t> homes; // of the values
	std::vector<bool> used(program.tensors.size());
	for (Program::Step &step : program.steps) {
		sheaf_op &op = step.op;
		if (is_value(program.tensors[op.out])) {
			std::vector<uint32_t> &free = spare[shape(op.out)];
			homes[op.out] = free.empty() ? op.out : free.back();
			free.resize(std::max<size_t>(free.size(), 1) - 1);
			op.out = homes[op.out];
			used[op.out] = true;
		}
		for (uint32_t *operand : {&op.a, &op.b, &op.c}) {
			uint32_t value = *operand;
			if (!is_value(program.tensors[value]))
				continue;
			*operand = homes.at(value);
			if (last[value] == &step) {
				spare[shape(value)].push_back(*operand);
				last[value] = nullptr; // it may be an operand twice
			}
		}
	}
	program.result = homes.at(program.result);
	for (size_t t = 0; t < used.size(); t++)
		if (is_value(program.tensors[t]) && !used[t])
			program.tensors[t] = {};
}

// Upstream turns two probes: one with ones in the first value of each pair, and one with ones in the second.
std::pair<std::vector<float>, std::vector<float>> Angles::tables(size_t first, size_t count) const
{
	size_t values = count * head;
	ggml_context_ptr owner(ggml_init({4 * values * sizeof(float) + ggml_graph_overhead() + (1 << 16), nullptr, false}));
	ggml_context *context = owner.get();
	ggml_tensor *probes = ggml_new_tensor_3d(context, GGML_TYPE_F32, head, 2, count), *positions = ggml_new_tensor_1d(context, GGML_TYPE_I32, count);
	auto own = [&](size_t i) { return (i / head * 2 + i % head / distance % 2) * head + i % head; };
	auto other = [&](size_t i) { return (i / head * 2 + 1 - i % head / distance % 2) * head + i % head; };
	for (size_t i = 0; i < values; i++) {
		ggml_get_data_f32(probes)[own(i)] = 1;
		ggml_get_data_f32(probes)[other(i)] = 0;
		static_cast<int32_t *>(positions->data)[i / head] = static_cast<int32_t>(first + i / head);
	}
	ggml_tensor *turned = ggml_rope(context, probes, positions, static_cast<int>(head), 0);
	std::copy(parameters.begin(), parameters.end(), turned->op_params);
	if (!factors.empty()) {
		turned->src[2] = ggml_new_tensor_1d(context, GGML_TYPE_F32, factors.size());
		std::copy(factors.begin(), factors.end(), ggml_get_data_f32(turned->src[2]));
	}
	ggml_cgraph *graph = ggml_new_graph(context);
	ggml_build_forward_expand(graph, turned);
	GGML_ASSERT(ggml_graph_compute_with_ctx(context, graph, 1) == GGML_STATUS_SUCCESS);

	std::vector<float> straight(values), crossed(values);
	for (size_t i = 0; i < values; i++) {
		straight[i] = ggml_get_data_f32(turned)[own(i)];
		crossed[i] = ggml_get_data_f32(turned)[other(i)];
	}
	return {straight, crossed};
}
