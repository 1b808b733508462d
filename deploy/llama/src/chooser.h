// What is done with a row of logits.
#pragma once

#include "request.h"

// Chooser picks the tokens of one sequence.
class Chooser {
public:
	Chooser(const Model &model, const Sampling &sampling, uint32_t seed);

	// choose returns LLAMA_TOKEN_NULL if the grammar allows no token.
	llama_token choose(const float *logits);

private:
	llama_token sample(const float *logits, bool constrained);
	bool allows(llama_token token);

	int vocabulary;
	llama_sampler_ptr chain;   // null if the likeliest token is wanted as it is
	llama_sampler_ptr grammar; // may be null
};

// score returns the model's own log-probabilities, before any temperature, penalty or grammar.
Score score(const float *logits, int vocabulary, llama_token chosen, size_t likeliest);
