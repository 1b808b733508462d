// A model, ready to compute.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "jinja/runtime.h"
#include "json.h"
#include "program.h"

using Tokens = std::vector<llama_token>;

constexpr size_t most_per_token = 16; // bytes; tokenizing a very long text can take minutes

class Model {
public:
	// The constructor throws an error that says why the files cannot be used. It uses Sheaf's tensors if they cover the model,
	// unless their memory is 0. Without a figure, it assumes the usual memory.
	Model(const std::vector<std::string> &paths, std::optional<uint64_t> tensor_memory);

	Tokens tokenize(const std::string &text, bool add_special) const;
	std::string piece(llama_token token, bool show_special) const;

	// chat_prompt applies the model's template to its variables, which include the messages.
	std::string chat_prompt(common_json variables);

	Files files;
	std::string name; // NAME@sha256:DIGEST
	llama_model_ptr weights;
	std::unique_ptr<Network> network;
	std::optional<Needs> needs; // if it is on tensors
	const llama_vocab *vocab = nullptr;
	int vocabulary = 0;
	bool embeds = false;           // it gives embeddings, rather than text
	size_t longest = longest_text; // the tokens of one sequence

private:
	void load(bool with_weights);

	std::optional<jinja::program> chat_template;
};
