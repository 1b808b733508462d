#include "model.h"

#include <algorithm>
#include <cstdio>
#include <stdexcept>

#include "digest.h"
#include "jinja/lexer.h"
#include "jinja/parser.h"

namespace {

constexpr size_t cache_bytes = 192 << 20, logit_bytes = 48 << 20, batch_tokens = 512, most_sequences = 128;

std::string setting(const llama_model *model, const std::string &key)
{
	char value[100] = "";
	llama_model_meta_val_str(model, key.c_str(), value, sizeof value);
	return value;
}

// cache_cells returns how many tokens have room in the cache.
size_t cache_cells(const llama_model *model)
{
	auto head = [&](const char *key) {
		size_t size = std::atoi(setting(model, setting(model, "general.architecture") + key).c_str());
		return size > 0 ? size : llama_model_n_embd(model) / std::max(1, llama_model_n_head(model));
	};
	size_t per_token = sizeof(ggml_fp16_t) * (head(".attention.key_length") + head(".attention.value_length")) * llama_model_n_head_kv(model) * llama_model_n_layer(model);
	return std::clamp<size_t>(cache_bytes / std::max<size_t>(1, per_token), 2048, 16384) / 256 * 256;
}

// name_of hashes the file itself, so that no setting can make an answer claim other weights.
std::string name_of(const llama_model *model, const std::string &path)
{
	std::string name = setting(model, "general.name");
	return (name.empty() ? setting(model, "general.architecture") : name) + "@sha256:" + sha256_of(path);
}

} // namespace

Model::Model(const std::string &path)
{
	llama_log_set([](ggml_log_level level, const char *text, void *) { std::fputs(level == GGML_LOG_LEVEL_ERROR ? text : "", stderr); }, nullptr);
	llama_backend_init();
	weights.reset(llama_model_load_from_file(path.c_str(), llama_model_default_params()));
	const llama_model *model = weights.get();
	if (model == nullptr)
		throw std::runtime_error("the model cannot be loaded, for the reason above; it must be a complete GGUF file, of an architecture that this llama.cpp knows, and fit into the memory limit");
	std::string pooling = setting(model, setting(model, "general.architecture") + ".pooling_type");
	embeds = pooling == "1" || pooling == "2" || pooling == "3"; // the mean, the first token or the last
	if (llama_model_is_diffusion(model) || (!embeds && (pooling == "4" || llama_model_has_encoder(model))))
		throw std::runtime_error("only embedding models and decoders are supported, not rerankers, encoder-decoders or diffusion models");
	name = name_of(model, path);
	vocab = llama_model_get_vocab(model);
	vocabulary = llama_vocab_n_tokens(vocab);

	size_t trained = llama_model_n_ctx_train(model);
	cells = embeds ? std::clamp<size_t>(trained, batch_tokens, 2048) : cache_cells(model);
	longest = trained > 0 ? std::min(trained, cells) : cells;
	outputs = embeds ? cells : std::clamp<size_t>(logit_bytes / sizeof(float) / vocabulary, 16, most_sequences);

	llama_context_params params = llama_context_default_params();
	params.n_ctx = cells;
	params.n_batch = params.n_ubatch = embeds ? cells : batch_tokens; // an embedding needs its whole text at once
	params.n_seq_max = llama_model_is_recurrent(model) || llama_model_is_hybrid(model) ? 8 : std::min(outputs, most_sequences);
	params.n_outputs_max = outputs;
	params.n_threads = params.n_threads_batch = 1;
	params.flash_attn_type = LLAMA_FLASH_ATTN_TYPE_ENABLED;
	params.embeddings = embeds;
	params.kv_unified = params.swa_full = params.no_perf = true;
	context.reset(llama_init_from_model(weights.get(), params));
	if (!context)
		throw std::runtime_error("there is not enough memory for the model's cache; raise the limit with --memory");
	if (!embeds && !llama_get_causal_attn(context.get()))
		throw std::runtime_error("the model is an encoder, but its file does not say how to pool its embeddings");
	if (!embeds)
		warm_up();
}

// warm_up computes a first batch that does not depend on the requests, since multiply_logits keeps its result.
void Model::warm_up()
{
	Tokens tokens = tokenize("It was late in the evening when they came to the", true);
	llama_batch_ext_ptr batch(llama_batch_ext_init(context.get()));
	for (llama_pos i = 0; i < static_cast<llama_pos>(tokens.size()); i++)
		llama_batch_ext_set_pos(batch.get(), llama_batch_ext_add_token(batch.get(), 0, tokens[i]), &i);
	llama_batch_ext_set_output_logits(batch.get(), static_cast<int>(tokens.size()) - 1, true);
	if (llama_process(context.get(), LLAMA_PROCESS_TYPE_DECODE, batch.get()) != 0)
		throw std::runtime_error("the model cannot compute; if it ran out of memory, raise the limit with --memory");
}

Tokens Model::tokenize(const std::string &text, bool add_special) const
{
	constexpr size_t most_per_token = 16; // bytes; tokenizing a very long text can take minutes
	if (text.size() > most_per_token * longest)
		throw std::runtime_error("the prompt has " + std::to_string(text.size()) + " bytes, but the context has room for " + std::to_string(longest) + " tokens");
	Tokens tokens(text.size() + 8);
	auto run = [&] { return llama_tokenize(vocab, text.data(), static_cast<int>(text.size()), tokens.data(), static_cast<int>(tokens.size()), add_special, true); };
	int count = run();
	tokens.resize(std::abs(count));
	if (count < 0)
		run();
	tokens.shrink_to_fit();
	return tokens;
}

std::string Model::piece(llama_token token, bool show_special) const
{
	std::string text(-std::min(0, llama_token_to_piece(vocab, token, nullptr, 0, 0, show_special)), '\0');
	llama_token_to_piece(vocab, token, text.data(), static_cast<int>(text.size()), 0, show_special);
	return text;
}

std::string Model::chat_prompt(common_json variables)
{
	const char *source = llama_model_chat_template(weights.get(), nullptr);
	if (source == nullptr)
		throw std::runtime_error("the model has no chat template; use /v1/completions");
	if (std::string(source) == "chatml") // upstream knows this one by its name
		source = "{% for m in messages %}{{ '<|im_start|>' + m.role + '\\n' + m.content + '<|im_end|>\\n' }}{% endfor %}"
			 "{% if add_generation_prompt %}{{ '<|im_start|>assistant\\n' }}{% endif %}";
	if (!chat_template)
		chat_template = jinja::parse_from_tokens(jinja::lexer().tokenize(source));
	auto special = [&](llama_token token) { return token == LLAMA_TOKEN_NULL ? "" : piece(token, true); };
	const common_json usual = {{"bos_token", special(llama_vocab_bos(vocab))}, {"eos_token", special(llama_vocab_eos(vocab))}, {"add_generation_prompt", true}};
	for (const auto &[key, value] : usual.items())
		if (!variables.contains(key))
			variables[key] = value;
	jinja::context scope(source);
	scope.current_time = 0; // some templates print the date, and a task's clock depends on the work that it has done
	jinja::global_from_json(scope, variables, false);
	return jinja::runtime::gather_string_parts(jinja::runtime(scope).execute(*chat_template))->as_string().str();
}
