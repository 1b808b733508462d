// What is done with a row of logits.
#pragma once

#include "request.h"

// Chooser picks the tokens of one sequence.
class Chooser {
public:
	Chooser(const Model &model, const Sampling &sampling, uint32_t seed);

	// adopt takes the token that rule_for led to, unless the request has biases or penalties, or its grammar forbids it.
	bool adopt(llama_token token);

	// choose returns LLAMA_TOKEN_NULL if the grammar allows no token. refused says that adopt has just failed.
	llama_token choose(const float *logits, bool refused);

private:
	llama_token sample(const float *logits, bool constrained);
	bool allows(llama_token token);

	int vocabulary;
	bool adjusts;              // it has biases or penalties
	llama_sampler_ptr chain;   // null if the likeliest token is wanted as it is
	llama_sampler_ptr grammar; // may be null
};

// rule_for returns how the sandbox chooses the token that follows a position.
sheaf_rule rule_for(const Sampling &sampling, uint32_t seed, size_t position);

// score returns the model's own log-probabilities, before any temperature, penalty or grammar.
Score score(const float *logits, int vocabulary, llama_token chosen, size_t likeliest);
