// What computes a model's layers.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "llama-cpp.h"
#include "tensors.h"

// Score is the log-probability of a token at some position, and those of the likeliest tokens there.
struct Score {
	float chosen = 0;
	std::vector<std::pair<llama_token, float>> likeliest;
};

// Batch has the tokens of some sequences, in the order of their places and positions.
struct Batch {
	struct Token {
		llama_token id;
		size_t place, position;
		size_t length; // of its sequence so far
	};
	struct Output {
		size_t token; // an index into tokens
		sheaf_rule rule;
	};
	std::vector<Token> tokens;
	std::vector<Output> outputs;
	bool scored = false; // choices need their scores
};

struct Choice {
	llama_token token;
	Score score;
};

// A Network gives each sequence the same results, whatever else is in its batches.
class Network {
public:
	virtual ~Network() = default;

	// admit returns a place for a sequence of up to so many tokens, unless others must be dismissed first.
	virtual std::optional<size_t> admit(size_t tokens) = 0;
	virtual void dismiss(size_t place) = 0;

	// compute needs the whole text of an embedding at once, with its last token as an output.
	virtual void compute(const Batch &batch) = 0;

	// make_again makes the tensors that a checkpoint has not kept. Their cache is empty.
	virtual void make_again() {}

	// These return what is known of an output of the last batch. A network may leave choosing to its caller.
	virtual std::optional<Choice> choice(size_t output) = 0;
	virtual const float *logits(size_t output) = 0;
	virtual std::vector<float> embedding(size_t output) = 0;

	size_t longest = 0;                         // the tokens of one sequence
	size_t batch_tokens = 0, batch_outputs = 0; // at most
};

constexpr size_t longest_text = 2048, longest_chat = 16384, least_cells = 2048, usual_cache_bytes = 192 << 20;

// in_sandbox computes with ggml's own back end, which knows every architecture. The model must have its weights.
std::unique_ptr<Network> in_sandbox(llama_model *model, bool embeds, const std::vector<llama_token> &any_text);
