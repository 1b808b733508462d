#include "chooser.h"

#include <algorithm>
#include <cmath>

#include "vector.h"

namespace {

float largest(const float *x, size_t n)
{
	floats most = splat(-INFINITY);
	for (size_t i = 0; i + lanes <= n; i += lanes)
		most = larger(most, load(x + i));
	return std::max(largest_lane(most), *std::max_element(x + n - std::min(n, lanes), x + n));
}

llama_token likeliest_token(const float *x, size_t n)
{
	float most = largest(x, n);
	size_t i = 0;
	while (i + lanes < n && !wasm_v128_any_true((v128_t)(load(x + i) == most)))
		i += lanes;
	return static_cast<llama_token>(std::find(x + i, x + n - 1, most) - x);
}

} // namespace

Chooser::Chooser(const Model &model, const Sampling &sampling, uint32_t seed) : vocabulary(model.vocabulary)
{
	bool penalizes = sampling.frequency_penalty != 0 || sampling.presence_penalty != 0;
	adjusts = penalizes || !sampling.biases.empty();
	if (sampling.temperature == 0 && !adjusts && sampling.grammar.empty())
		return;
	if (!sampling.grammar.empty())
		grammar.reset(llama_sampler_init_grammar(model.vocab, sampling.grammar.c_str(), "root"));
	llama_sampler_chain_params params = llama_sampler_chain_default_params();
	params.no_perf = true;
	chain.reset(llama_sampler_chain_init(params));
	auto add = [&](llama_sampler *sampler) { llama_sampler_chain_add(chain.get(), sampler); };
	add(llama_sampler_init_logit_bias(vocabulary, static_cast<int>(sampling.biases.size()), sampling.biases.data()));
	add(llama_sampler_init_penalties(vocabulary, penalizes ? static_cast<int>(model.longest) : 0, 1, sampling.frequency_penalty, sampling.presence_penalty));
	if (sampling.temperature == 0) {
		add(llama_sampler_init_greedy());
		return;
	}
	add(llama_sampler_init_temp(sampling.temperature));
	add(llama_sampler_init_top_k(sampling.top_k));
	add(llama_sampler_init_top_p(sampling.top_p, 1));
	add(llama_sampler_init_min_p(sampling.min_p, 1));
	add(llama_sampler_init_dist(seed));
}

llama_token Chooser::sample(const float *logits, bool constrained)
{
	static std::vector<llama_token_data> all;
	all.resize(vocabulary);
	for (llama_token token = 0; token < vocabulary; token++)
		all[token] = {token, logits[token], 0};
	llama_token_data_array candidates{all.data(), all.size(), -1, false};
	if (constrained)
		llama_sampler_apply(grammar.get(), &candidates);
	llama_sampler_apply(chain.get(), &candidates);
	return candidates.data[candidates.selected].id;
}

bool Chooser::allows(llama_token token)
{
	llama_token_data only{token, 0, 0};
	llama_token_data_array candidate{&only, 1, -1, false};
	llama_sampler_apply(grammar.get(), &candidate);
	return only.logit != -INFINITY;
}

bool Chooser::adopt(llama_token token)
{
	if (adjusts || (grammar && !allows(token)))
		return false;
	if (grammar)
		llama_sampler_accept(grammar.get(), token);
	return true;
}

llama_token Chooser::choose(const float *logits, bool refused)
{
	if (!chain)
		return likeliest_token(logits, vocabulary);
	llama_token token = sample(logits, refused && !adjusts);
	if (grammar) {
		if (!allows(token)) // checking one token is far cheaper than checking all of them, and it is usually allowed
			token = sample(logits, true);
		if (!allows(token))
			return LLAMA_TOKEN_NULL;
		llama_sampler_accept(grammar.get(), token);
	}
	llama_sampler_accept(chain.get(), token);
	return token;
}

sheaf_rule rule_for(const Sampling &sampling, uint32_t seed, size_t position)
{
	uint64_t x = (uint64_t{seed} << 32 | position) + 0x9e3779b97f4a7c15; // SplitMix64
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	auto part = [](float fraction) { return static_cast<uint32_t>(fraction * static_cast<float>(SHEAF_WHOLE)); };
	float sharpness = sampling.temperature > 0 ? static_cast<float>(M_LOG2E) / sampling.temperature : 0;
	return {sharpness, static_cast<uint32_t>(std::max(sampling.top_k, 0)), part(sampling.top_p), part(sampling.min_p), static_cast<uint32_t>(x >> 40), UINT32_MAX};
}

Score score(const float *logits, int vocabulary, llama_token chosen, size_t likeliest)
{
	size_t n = vocabulary, i = 0;
	float most = largest(logits, n);
	double sum = 0;
	while (i + lanes <= n) {
		floats part = splat(0); // short sums keep their precision
		for (size_t end = std::min(n, i + 256); i + lanes <= end; i += lanes)
			part += exponential(load(logits + i) - most);
		sum += (part[0] + part[1]) + (part[2] + part[3]);
	}
	for (; i < n; i++)
		sum += std::exp(logits[i] - most);
	auto logprob = [&, log_sum = static_cast<float>(std::log(sum))](llama_token token) { return logits[token] - most - log_sum; };

	Score s{logprob(chosen), {}};
	auto &best = s.likeliest;
	for (llama_token token = 0; token < vocabulary && likeliest > 0; token++) {
		if (best.size() == likeliest && logits[token] <= logits[best.back().first])
			continue;
		best.emplace(std::find_if(best.begin(), best.end(), [&](auto other) { return logits[other.first] < logits[token]; }), token, logprob(token));
		best.resize(std::min(best.size(), likeliest));
	}
	return s;
}
