// Sequences are computed in groups, each of which starts with an empty cache. No cell is reused within a group, so every
// sequence lies in the cache in the order of its positions.

#include <algorithm>
#include <stdexcept>

#include "llama-model.h"
#include "network.h"

namespace {

constexpr size_t logit_bytes = 48 << 20, usual_batch = 512, most_sequences = 128;

// cache_cells returns how many tokens have room in the cache.
size_t cache_cells(const llama_model *model)
{
	size_t head = model->hparams.n_embd_head_k() + model->hparams.n_embd_head_v();
	size_t per_token = sizeof(ggml_fp16_t) * head * llama_model_n_head_kv(model) * llama_model_n_layer(model);
	return std::clamp(usual_cache_bytes / std::max<size_t>(1, per_token), least_cells, longest_chat) / 256 * 256;
}

class InSandbox : public Network {
public:
	InSandbox(llama_model *model, bool embeds) : embeds(embeds)
	{
		size_t trained = llama_model_n_ctx_train(model), vocabulary = llama_vocab_n_tokens(llama_model_get_vocab(model));
		cells = embeds ? std::clamp(trained, usual_batch, longest_text) : cache_cells(model);
		longest = trained > 0 ? std::min(trained, cells) : cells;
		batch_tokens = embeds ? cells : usual_batch;
		batch_outputs = embeds ? cells : std::clamp<size_t>(logit_bytes / sizeof(float) / vocabulary, 16, most_sequences);

		llama_context_params params = llama_context_default_params();
		params.n_ctx = cells;
		params.n_batch = params.n_ubatch = batch_tokens;
		params.n_seq_max = llama_model_is_recurrent(model) || llama_model_is_hybrid(model) ? 8 : std::min(batch_outputs, most_sequences);
		params.n_outputs_max = batch_outputs;
		params.n_threads = params.n_threads_batch = 1;
		params.flash_attn_type = LLAMA_FLASH_ATTN_TYPE_ENABLED;
		params.embeddings = embeds;
		params.kv_unified = params.swa_full = params.no_perf = true;
		context.reset(llama_init_from_model(model, params));
		if (!context)
			throw std::runtime_error("there is not enough memory for the model's cache; raise the limit with --memory");
		if (!embeds && !llama_get_causal_attn(context.get()))
			throw std::runtime_error("the model is an encoder, but its file does not say how to pool its embeddings");
	}

	std::optional<size_t> admit(size_t tokens) override
	{
		if (running == 0) {
			llama_memory_clear(llama_get_memory(context.get()), false);
			admitted = reserved = 0;
		}
		if (reserved + tokens > cells || admitted == llama_n_seq_max(context.get()))
			return std::nullopt;
		reserved += tokens;
		running++;
		return admitted++;
	}

	void dismiss(size_t /*place*/) override { running--; }

	void compute(const Batch &batch) override
	{
		last = batch;
		llama_batch_ext_ptr theirs(llama_batch_ext_init(context.get()));
		for (const Batch::Token &token : batch.tokens) {
			auto position = static_cast<llama_pos>(token.position);
			int index = llama_batch_ext_add_token(theirs.get(), static_cast<llama_seq_id>(token.place), token.id);
			llama_batch_ext_set_pos(theirs.get(), index, &position);
			llama_batch_ext_set_output_logits(theirs.get(), index, embeds);
		}
		for (const Batch::Output &output : batch.outputs)
			llama_batch_ext_set_output_logits(theirs.get(), static_cast<int>(output.token), true);
		if (llama_process(context.get(), LLAMA_PROCESS_TYPE_DECODE, theirs.get()) != 0)
			throw std::runtime_error("the model failed to compute a batch; if it ran out of memory, raise the limit with --memory");
	}

	std::optional<Choice> choice(size_t /*output*/) override { return std::nullopt; }

	const float *logits(size_t output) override { return llama_get_logits_ith(context.get(), static_cast<int>(last.outputs[output].token)); }

	std::vector<float> embedding(size_t output) override
	{
		const float *values = llama_get_embeddings_seq(context.get(), static_cast<llama_seq_id>(last.tokens[last.outputs[output].token].place));
		return {values, values + llama_model_n_embd_out(llama_get_model(context.get()))};
	}

private:
	bool embeds;
	llama_context_ptr context;
	size_t cells = 0, reserved = 0, admitted = 0, running = 0;
	Batch last;
};

} // namespace

std::unique_ptr<Network> in_sandbox(llama_model *model, bool embeds, const std::vector<llama_token> &any_text)
{
	auto network = std::make_unique<InSandbox>(model, embeds);
	if (embeds)
		return network;

	// The first batch must not depend on the requests, since multiply_logits keeps its result.
	Batch first;
	for (llama_token token : any_text)
		first.tokens.push_back({token, 0, first.tokens.size(), any_text.size()});
	first.outputs.push_back({any_text.size() - 1, {}});
	network->compute(first);
	return network;
}
