#include "model.h"

#include <algorithm>
#include <stdexcept>

#include "jinja/lexer.h"
#include "jinja/parser.h"

namespace {

constexpr uint64_t most_bytes_in_sandbox = 2ULL << 30;

std::string setting(const llama_model *model, const std::string &key)
{
	char value[100] = "";
	llama_model_meta_val_str(model, key.c_str(), value, sizeof value);
	return value;
}

} // namespace

Model::Model(const std::vector<std::string> &paths, std::optional<uint64_t> tensor_memory) : files(paths)
{
	try {
		check_coverage(files);
		if (tensor_memory == 0)
			throw Uncovered("the task has no limits.tensors");
		load(false);
		Program program = translate(weights.get(), files, embeds);
		needs = needs_of(program, files.bytes);
		network = on_tensors(std::move(program), tensor_memory.value_or(needs->usual_memory));
	} catch (const Uncovered &why) {
		if (files.bytes > most_bytes_in_sandbox)
			throw std::runtime_error(std::string("the model can have at most 2 GiB, because ") + why.what() +
						 "; choose a smaller one, or a Llama, Mistral, Qwen 2.5, Qwen 3 or Gemma 3 with Q8_0 or Q4_K_M weights");
		load(true);
		network = in_sandbox(weights.get(), embeds, tokenize("It was late in the evening when they came to the", true));
	}
	longest = network->longest;

	// The digest is that of the files themselves, so that no setting can make an answer claim other weights.
	name = setting(weights.get(), "general.name");
	name = (name.empty() ? files.architecture : name) + "@sha256:" + files.digest();
}

void Model::load(bool with_weights)
{
	llama_model_params params = llama_model_default_params();
	params.no_alloc = !with_weights;
	weights.reset();
	weights.reset(llama_model_load_from_file(files.paths[0].c_str(), params));
	const llama_model *model = weights.get();
	if (model == nullptr)
		throw std::runtime_error(unloadable);
	std::string pooling = setting(model, files.architecture + ".pooling_type");
	embeds = pooling == "1" || pooling == "2" || pooling == "3"; // the mean, the first token or the last
	if (llama_model_is_diffusion(model) || (!embeds && (pooling == "4" || llama_model_has_encoder(model))))
		throw std::runtime_error("only embedding models and decoders are supported, not rerankers, encoder-decoders or diffusion models");
	vocab = llama_model_get_vocab(model);
	vocabulary = llama_vocab_n_tokens(vocab);
}

Tokens Model::tokenize(const std::string &text, bool add_special) const
{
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
