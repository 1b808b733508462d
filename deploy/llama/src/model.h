// A GGUF file, loaded and ready to compute.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "jinja/runtime.h"
#include "json.h"
#include "llama-cpp.h"

using Tokens = std::vector<llama_token>;

class Model {
public:
	// The constructor throws an error that says why a file cannot be used.
	explicit Model(const std::string &path);

	Tokens tokenize(const std::string &text, bool add_special) const;
	std::string piece(llama_token token, bool show_special) const;

	// chat_prompt applies the model's template to its variables, which include the messages.
	std::string chat_prompt(common_json variables);

	std::string name; // NAME@sha256:DIGEST
	llama_model_ptr weights;
	llama_context_ptr context;
	const llama_vocab *vocab = nullptr;
	int vocabulary = 0;
	bool embeds = false; // it gives embeddings, rather than text
	size_t longest = 0;  // the tokens of one sequence
	size_t cells = 0;    // the tokens of all sequences that are computed together
	size_t outputs = 0;  // the rows of logits in one batch

private:
	void warm_up();

	std::optional<jinja::program> chat_template;
};
