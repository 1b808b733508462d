// Upstream builds a new graph and a mask for each batch, which takes longer in the sandbox than a card needs to compute the
// batch. So it builds one graph here, for a few tokens, and we keep its operations, and fill the cache ourselves.

#include <algorithm>
#include <cstring>
#include <set>

#include "llama-context.h"
#include "llama-graph.h"
#include "llama-memory.h"
#include "llama-model.h"
#include "program.h"

namespace {

using Data = Program::Data;

constexpr int64_t graph_tokens = 7, graph_outputs = 3;

void require(bool holds, const ggml_tensor *node)
{
	if (!holds)
		throw Uncovered(std::string("it uses ") + ggml_op_desc(node) + " for " + node->name + " in a way that Sheaf's tensor operations do not cover");
}

float float_parameter(const ggml_tensor *node, size_t index)
{
	float x = 0;
	std::memcpy(&x, &node->op_params[index], sizeof x);
	return x;
}

bool is_named(const ggml_tensor *t, const char *name) { return std::strcmp(t->name, name) == 0; }

// has_rows reports whether a view of floats consists of dense rows of a width, at some distance from each other.
bool has_rows(const ggml_tensor *view, size_t width, size_t distance)
{
	size_t dense = 1;
	for (int d = 0; d < GGML_MAX_DIMS; d++) {
		if (view->ne[d] > 1 && view->nb[d] != sizeof(float) * (dense < width ? dense : distance * (dense / width)))
			return false;
		dense *= view->ne[d];
	}
	return view->type == GGML_TYPE_F32;
}

class Translator {
public:
	Translator(Program &program, const llama_model &model, const Files &files, const llm_graph_result &graph)
	    : program(program), model(model), files(files), graph(graph)
	{
	}

	// value returns the tensor that holds a node's result as floats.
	uint32_t value(const ggml_tensor *node)
	{
		if (values.count(node) == 0)
			values[node] = translate(node);
		return values[node];
	}

private:
	uint32_t translate(const ggml_tensor *node)
	{
		const ggml_tensor *a = node->src[0], *b = node->src[1];
		switch (node->op) {
		case GGML_OP_NONE:
			require(ggml_nrows(node) == 1, node);
			return row_of_table(node, 0);
		case GGML_OP_VIEW:
		case GGML_OP_RESHAPE:
			return view(node);
		case GGML_OP_CONT:
			return value(a);
		case GGML_OP_GET_ROWS:
			return pick(node);
		case GGML_OP_ADD:
			return combine(SHEAF_ADD, node);
		case GGML_OP_MUL:
			if (is_named(b, "inp_scale_rows"))
				return scale(a, scale_of_embeddings(node));
			if (is_named(b, "inp_attn_scale")) // it is 1 at all positions that the program has; see longest_of
				return value(a);
			if ((a->op == GGML_OP_NORM || a->op == GGML_OP_RMS_NORM) && b->op == GGML_OP_NONE && b->ne[0] == a->ne[0])
				return normalize(a, value(b));
			return combine(SHEAF_MULTIPLY, node);
		case GGML_OP_SCALE:
			require(float_parameter(node, 1) == 0, node);
			return scale(a, float_parameter(node, 0));
		case GGML_OP_NORM:
		case GGML_OP_RMS_NORM:
			return normalize(node, 0);
		case GGML_OP_UNARY:
			require(ggml_get_unary_op(node) == GGML_UNARY_OP_SILU || ggml_get_unary_op(node) == GGML_UNARY_OP_GELU, node);
			return activate(node, ggml_get_unary_op(node) == GGML_UNARY_OP_SILU);
		case GGML_OP_GLU:
			require(b != nullptr && (ggml_get_glu_op(node) == GGML_GLU_OP_SWIGLU || ggml_get_glu_op(node) == GGML_GLU_OP_GEGLU), node);
			return activate(node, ggml_get_glu_op(node) == GGML_GLU_OP_SWIGLU);
		case GGML_OP_ROPE:
			return turn(node);
		case GGML_OP_MUL_MAT:
			return product(node);
		case GGML_OP_FLASH_ATTN_EXT:
			return attend(node);
		default:
			require(false, node);
			return 0;
		}
	}

	uint32_t add(const Program::Tensor &tensor)
	{
		program.tensors.push_back(tensor);
		return program.tensors.size() - 1;
	}

	Program::Tensor shape(uint32_t tensor) const { return program.tensors[tensor]; }

	// emit adds a step that computes a new tensor.
	uint32_t emit(sheaf_code code, sheaf_op op, Program::Tensor out, Data data = Data::none)
	{
		op.code = code;
		op.out = add(out);
		producers[op.out] = program.steps.size();
		program.steps.push_back({op, out.rows, data});
		return op.out;
	}

	// rows_of is value for an operand that must have a row for each token or output.
	uint32_t rows_of(const ggml_tensor *node)
	{
		uint32_t tensor = value(node);
		require(shape(tensor).rows != Rows::fixed && shape(tensor).width % 32 == 0 && shape(tensor).width <= SHEAF_MAX_WIDTH, node);
		return tensor;
	}

	uint32_t load(const ggml_tensor *weights, sheaf_kind kind)
	{
		const std::set formats = {GGML_TYPE_F32, GGML_TYPE_F16, GGML_TYPE_Q4_0, GGML_TYPE_Q5_0, GGML_TYPE_Q8_0, GGML_TYPE_Q4_K, GGML_TYPE_Q5_K, GGML_TYPE_Q6_K};
		if (formats.count(weights->type) == 0)
			throw Uncovered(std::string("it has weights of the type ") + ggml_type_name(weights->type));
		require(weights->op == GGML_OP_NONE && files.tensors.count(weights->name) > 0 && ggml_is_matrix(weights), weights);
		require(weights->ne[0] % 32 == 0 && weights->ne[0] <= SHEAF_MAX_WIDTH, weights);
		uint32_t &tensor = loaded[{weights->name, kind}];
		if (tensor == 0)
			tensor = add({kind, Rows::fixed, static_cast<uint32_t>(weights->ne[0]), static_cast<uint32_t>(weights->ne[1]), 0, weights->type, files.tensors.at(weights->name)});
		return tensor;
	}

	uint32_t row_of_table(const ggml_tensor *weights, uint32_t row)
	{
		uint32_t table = load(weights, SHEAF_TABLE), tensor = add({SHEAF_FLOATS, Rows::fixed, shape(table).width});
		program.constants.push_back({tensor, table, row, 0});
		return tensor;
	}

	uint32_t view(const ggml_tensor *node)
	{
		const ggml_tensor *root = node;
		while (root->op == GGML_OP_VIEW || root->op == GGML_OP_RESHAPE)
			root = root->src[0];
		require(root == node->view_src, node); // else an operation in between works in place
		if (root->op == GGML_OP_NONE) {
			require(ggml_nelements(node) == root->ne[0] && node->view_offs % root->nb[1] == 0, node);
			return row_of_table(root, node->view_offs / root->nb[1]);
		}
		sheaf_op op{};
		op.a = rows_of(root);
		op.first = node->view_offs / sizeof(float);
		Program::Tensor whole = shape(op.a), part = whole;
		part.width = ggml_nelements(node) / (whole.rows == Rows::tokens ? graph_tokens : graph_outputs);
		require(has_rows(node, part.width, whole.width) && op.first % 16 == 0 && op.first + part.width <= whole.width, node);
		return part.width == whole.width ? op.a : emit(SHEAF_COPY, op, part);
	}

	uint32_t pick(const ggml_tensor *node)
	{
		const ggml_tensor *indexes = node->src[1];
		sheaf_op op{};
		if (is_named(indexes, "out_ids")) {
			op.a = rows_of(node->src[0]);
			return emit(SHEAF_PICK, op, {SHEAF_FLOATS, Rows::outputs, shape(op.a).width}, Data::outputs);
		}
		require(is_named(indexes, "inp_tokens") || is_named(indexes, "inp_pos"), node);
		op.a = load(node->src[0], SHEAF_TABLE);
		return emit(SHEAF_PICK, op, {SHEAF_FLOATS, Rows::tokens, shape(op.a).width}, is_named(indexes, "inp_pos") ? Data::positions : Data::tokens);
	}

	uint32_t combine(sheaf_code code, const ggml_tensor *node)
	{
		sheaf_op op{};
		op.a = rows_of(node->src[0]);
		op.b = value(node->src[1]);
		require(shape(op.b).width == shape(op.a).width && (shape(op.b).rows == Rows::fixed || shape(op.b).rows == shape(op.a).rows), node);
		return emit(code, op, shape(op.a));
	}

	float scale_of_embeddings(const ggml_tensor *node) const
	{
		for (const auto &input : graph.inputs)
			if (const auto *embeddings = dynamic_cast<const llm_graph_input_embd *>(input.get()))
				return embeddings->scale_tok;
		require(false, node);
		return 0;
	}

	uint32_t scale(const ggml_tensor *node, float factor)
	{
		sheaf_op op{};
		op.a = rows_of(node);
		op.b = add({SHEAF_FLOATS, Rows::fixed, shape(op.a).width});
		program.constants.push_back({op.b, 0, 0, factor});
		return emit(SHEAF_MULTIPLY, op, shape(op.a));
	}

	uint32_t normalize(const ggml_tensor *node, uint32_t gain)
	{
		sheaf_op op{};
		op.a = rows_of(node->src[0]);
		op.b = gain;
		op.head = node->ne[0];
		op.mode = node->op == GGML_OP_NORM ? SHEAF_CENTERED : 0;
		op.number = std::max(float_parameter(node, 0), 0x1p-60F);
		require(op.head % 16 == 0 && op.number <= 1, node);
		return emit(SHEAF_NORMALIZE, op, shape(op.a));
	}

	uint32_t activate(const ggml_tensor *node, bool silu)
	{
		sheaf_op op{};
		op.a = rows_of(node->src[0]);
		op.b = node->src[1] != nullptr ? rows_of(node->src[1]) : 0;
		op.mode = silu ? SHEAF_SILU : SHEAF_GELU;
		return emit(SHEAF_ACTIVATE, op, shape(op.a));
	}

	uint32_t turn(const ggml_tensor *node)
	{
		int32_t turned = node->op_params[1], mode = node->op_params[2], skipped = node->op_params[15];
		Angles wanted{{std::begin(node->op_params), std::end(node->op_params)}, {}, static_cast<uint32_t>(node->ne[0]), 1};
		if (node->src[2] != nullptr)
			wanted.factors = files.floats(node->src[2]);
		if (mode == GGML_ROPE_TYPE_NEOX)
			wanted.distance = turned / 2;
		require(mode == GGML_ROPE_TYPE_NORMAL || (mode == GGML_ROPE_TYPE_NEOX && turned % 8 == 0 && wanted.head % turned == 0), node);
		require(is_named(node->src[1], "inp_pos") && skipped == 0 && wanted.head % 16 == 0, node);
		sheaf_op op{};
		op.a = rows_of(node->src[0]);
		std::tie(op.b, op.c) = angles_of_tokens(wanted);
		op.mode = wanted.distance;
		return emit(SHEAF_TURN, op, shape(op.a));
	}

	// angles_of_tokens picks them from their tables once for all layers.
	std::pair<uint32_t, uint32_t> angles_of_tokens(Angles wanted)
	{
		for (size_t i = 0; i < picked.size(); i++) {
			const Angles &known = program.angles[i];
			if (known.parameters == wanted.parameters && known.factors == wanted.factors && known.head == wanted.head)
				return picked[i];
		}
		auto pick_from = [&](uint32_t &table) {
			table = add({SHEAF_FLOATS, Rows::fixed, wanted.head, static_cast<uint32_t>(program.longest)});
			sheaf_op op{};
			op.a = table;
			return emit(SHEAF_PICK, op, {SHEAF_FLOATS, Rows::tokens, wanted.head}, Data::positions);
		};
		uint32_t cosines = pick_from(wanted.cosines), sines = pick_from(wanted.sines);
		program.angles.push_back(wanted);
		return picked.emplace_back(cosines, sines);
	}

	// levels returns a tensor's rounded rows. If it can, it repeats the step that computed them, whose floats are then unused.
	uint32_t levels(uint32_t floats)
	{
		if (rounded.count(floats) > 0)
			return rounded[floats];
		Program::Step step = program.steps[producers.at(floats)];
		Program::Tensor out = shape(floats);
		out.kind = SHEAF_LEVELS;
		if (step.op.code > SHEAF_TURN || (step.op.code == SHEAF_NORMALIZE && step.op.head != out.width)) {
			step = {{}, out.rows, Data::none};
			step.op.code = SHEAF_COPY;
			step.op.a = floats;
		}
		rounded[floats] = emit(static_cast<sheaf_code>(step.op.code), step.op, out, step.data);
		return rounded[floats];
	}

	uint32_t product(const ggml_tensor *node)
	{
		sheaf_op op{};
		op.a = levels(rows_of(node->src[1]));
		op.b = load(node->src[0], SHEAF_WEIGHTS);
		require(shape(op.a).width == shape(op.b).width, node);
		return emit(SHEAF_PRODUCT, op, {SHEAF_FLOATS, shape(op.a).rows, shape(op.b).fixed_rows});
	}

	// head_operand returns the queries, keys or values that the tokens of the batch bring to an attention.
	uint32_t head_operand(const ggml_tensor *node)
	{
		if (node->op == GGML_OP_CPY) // to 16 bits, in a model without a cache
			node = node->src[0];
		require(node->op == GGML_OP_PERMUTE && node->op_params[0] == 0 && node->op_params[1] == 2 && node->op_params[2] == 1, node);
		node = node->src[0];
		if (node->op == GGML_OP_PAD)
			return rows_of(node->src[0]);
		for (int i = 0; i < ggml_graph_n_nodes(graph.get_gf()) && node->type == GGML_TYPE_F16; i++) {
			const ggml_tensor *store = ggml_graph_node(graph.get_gf(), i);
			if (store->op == GGML_OP_SET_ROWS && store->view_src == node->view_src)
				return rows_of(store->src[0]);
		}
		return rows_of(node);
	}

	uint32_t attend(const ggml_tensor *node)
	{
		auto fused = std::find_if(graph.fused_nodes.begin(), graph.fused_nodes.end(), [&](const llm_graph_fused_node &f) { return f.tensor == node; });
		auto head = static_cast<uint32_t>(node->src[0]->ne[0]);
		bool plain = float_parameter(node, 1) == 0 && float_parameter(node, 2) == 0 && node->src[4] == nullptr; // no ALiBi, cap or sinks
		require(plain && fused != graph.fused_nodes.end() && head % 32 == 0 && head <= SHEAF_MAX_HEAD && node->ne[0] == head, node);

		sheaf_op store{}, op{};
		op.a = head_operand(node->src[0]);
		op.number = float_parameter(node, 0);
		store.code = SHEAF_STORE;
		store.a = head_operand(node->src[1]);
		store.b = head_operand(node->src[2]);
		uint32_t width = shape(store.a).width;
		require(shape(store.b).width == width && op.number >= 0x1p-16F && op.number <= 0x1p8F, node);

		// A text to embed is computed at once, so its layers can take turns with one cache.
		if (!program.embeds || cache == 0 || shape(cache).width != width || shape(cache).head != head)
			cache = add({SHEAF_CACHE, Rows::cells, width, 0, head});
		store.out = op.b = cache;
		program.steps.push_back({store, Rows::tokens, Data::cells});
		return emit(SHEAF_ATTEND, op, shape(op.a), model.hparams.is_swa(fused->il) ? Data::windows : Data::spans);
	}

	Program &program;
	const llama_model &model;
	const Files &files;
	const llm_graph_result &graph;

	std::map<const ggml_tensor *, uint32_t> values;
	std::map<std::pair<std::string, sheaf_kind>, uint32_t> loaded;
	std::map<uint32_t, uint32_t> rounded;
	std::map<uint32_t, size_t> producers;
	std::vector<std::pair<uint32_t, uint32_t>> picked; // for each of the program's angles
	uint32_t cache = 0;                                // of the last layer
};

// longest_of stops where a model begins to scale its queries by their position.
size_t longest_of(const llama_hparams &hparams, bool embeds)
{
	size_t longest = embeds ? longest_text : longest_chat;
	if (hparams.n_ctx_train > 0)
		longest = std::min<size_t>(longest, hparams.n_ctx_train);
	if (hparams.f_attn_temp_scale == 0)
		return longest;
	if (hparams.attn_temp_pow || hparams.f_attn_temp_offset != 0)
		throw Uncovered("its queries depend on their position in an unusual way");
	return std::min<size_t>(longest, hparams.n_attn_temp_floor_scale);
}

void read_window(Program &program, const llama_hparams &hparams)
{
	program.before = program.after = longest_chat;
	if (hparams.swa_type == LLAMA_SWA_TYPE_STANDARD && hparams.n_swa > 0)
		program.before = hparams.n_swa - 1;
	else if (hparams.swa_type == LLAMA_SWA_TYPE_SYMMETRIC)
		program.before = program.after = hparams.n_swa / 2;
	else if (hparams.swa_type != LLAMA_SWA_TYPE_NONE)
		throw Uncovered("its attention has an unusual window");
}

} // namespace

void check_coverage(const Files &files)
{
	// The translation is general, but test_architectures.py compares only these with upstream's own results.
	const std::set<std::string> tested = {"llama", "mistral3", "qwen2", "qwen3", "gemma3", "gemma-embedding", "bert", "nomic-bert"};
	if (tested.count(files.architecture) == 0)
		throw Uncovered("its architecture is " + files.architecture);
	if (!files.quantized)
		throw Uncovered("its weights have more than 8 bits");
}

Program translate(llama_model *model, const Files &files, bool embeds)
{
	if (model->hparams.rope_scaling_type_train == LLAMA_ROPE_SCALING_TYPE_LONGROPE)
		throw Uncovered("its rotary positions depend on the length of the context");
	llama_context_params params = llama_context_default_params();
	params.n_ctx = params.n_batch = params.n_ubatch = 256;
	params.n_threads = params.n_threads_batch = 1;
	params.flash_attn_type = LLAMA_FLASH_ATTN_TYPE_ENABLED;
	params.embeddings = embeds;
	params.pooling_type = LLAMA_POOLING_TYPE_NONE; // the layers that some models have after it are linear, so it can come last
	llama_context_ptr context(llama_init_from_model(model, params));
	if (!context)
		throw Uncovered("upstream cannot build its graph");
	llama_memory_context_ptr memory = context->get_memory() != nullptr ? context->get_memory()->init_full() : nullptr;
	context->graph_reserve(graph_tokens, 1, graph_outputs, memory.get(), true);
	const llm_graph_result &graph = *context->get_gf_res_reserve();

	Program program;
	program.embeds = embeds;
	program.causal = llama_get_causal_attn(context.get());
	program.pooling = model->hparams.pooling_type;
	program.longest = longest_of(model->hparams, embeds);
	read_window(program, model->hparams);
	const ggml_tensor *result = embeds ? graph.get_embd_pooled() : graph.get_logits();
	if (result == nullptr || (!embeds && !program.causal))
		throw Uncovered("it gives neither text nor pooled embeddings");

	Translator translator(program, *model, files, graph);
	for (const llm_graph_fused_node &attention : graph.fused_nodes) // layer by layer, which keeps the recursion shallow
		translator.value(attention.tensor);
	program.result = translator.value(result);
	require(program.tensors[program.result].rows == Rows::outputs, result);
	share_tensors(program);
	return program;
}
