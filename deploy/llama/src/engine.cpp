// A sequence starts as soon as the cache has room for its expected length. If it outgrows that room, it waits and starts
// again, with what it has generated as part of its prompt. That gives the same bits.

#include "engine.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <numeric>

#include "chooser.h"

namespace {

struct Work {
	Request *request;
	Sequence *sequence;
	std::optional<Chooser> chooser;
	size_t room = 0; // for its tokens in the cache
	size_t fed = 0;  // those that are there

	bool finished() const { return sequence->finish_reason != nullptr || !request->error.empty(); }

	// wants reports whether the logits that follow a position are needed.
	bool wants(size_t position) const
	{
		bool unscored = request->echo && request->logprobs >= 0 && position >= sequence->scores.size();
		return unscored || position + 1 == sequence->tokens.size();
	}

	// rule says how the token that follows a position is chosen, or which it is.
	sheaf_rule rule(size_t position) const
	{
		sheaf_rule r = rule_for(request->sampling, sequence->seed, position);
		if (position + 1 < sequence->tokens.size())
			r.token = sequence->tokens[position + 1];
		return r;
	}
};

// cut_at_stop removes a stop string that has just been completed, and reports whether there was one.
bool cut_at_stop(std::string &text, size_t added, const std::vector<std::string> &stops)
{
	size_t end = std::string::npos;
	for (const std::string &stop : stops)
		end = std::min(end, text.find(stop, text.size() - std::min(text.size(), added + stop.size())));
	text.resize(std::min(end, text.size()));
	return end != std::string::npos;
}

void append(const Model &model, const Request &r, Sequence &s, llama_token token)
{
	s.tokens.push_back(token);
	bool ends = llama_vocab_is_eog(model.vocab, token);
	std::string piece = ends ? "" : model.piece(token, !r.sampling.grammar.empty()); // a grammar reads special tokens as text
	s.text += piece;
	if (ends || cut_at_stop(s.text, piece.size(), r.stop))
		s.finish_reason = "stop";
}

// take uses the output that follows a position: to score the next token of the prompt, or to generate one. It fetches the
// logits only if the network's own choice will not do.
void take(const Model &model, Work &w, size_t position, size_t output)
{
	const Request &r = *w.request;
	Sequence &s = *w.sequence;
	std::optional<Choice> choice = model.network->choice(output);
	const float *logits = choice ? nullptr : model.network->logits(output);
	if (position + 1 == s.tokens.size() && s.tokens.size() < s.limit) {
		if (!w.chooser)
			w.chooser.emplace(model, r.sampling, s.seed);
		if (choice && !w.chooser->adopt(choice->token))
			logits = model.network->logits(output);
		llama_token token = choice && logits == nullptr ? choice->token : w.chooser->choose(logits, choice.has_value());
		if (token == LLAMA_TOKEN_NULL) {
			w.request->error = "no answer can satisfy the schema";
			return;
		}
		append(model, r, s, token);
	}
	if (r.logprobs >= 0 && position + 1 < s.tokens.size()) {
		llama_token token = s.tokens[position + 1];
		if (choice && logits != nullptr) { // the token may differ from the choice
			auto [likeliest, its_score] = choice->score.likeliest[0];
			choice->score.chosen = logits[token] - logits[likeliest] + its_score;
		}
		s.scores.push_back(choice ? choice->score : score(logits, model.vocabulary, token, r.logprobs));
		s.scores.back().likeliest.resize(std::min(r.logprobs, model.vocabulary));
	}
	if (!w.finished() && position + 2 >= s.limit)
		s.finish_reason = "length";
}

void take_embedding(const Model &model, Sequence &s, size_t output)
{
	s.embedding = model.network->embedding(output);
	double length = std::sqrt(std::inner_product(s.embedding.begin(), s.embedding.end(), s.embedding.begin(), 0.0));
	for (float &x : s.embedding)
		x = length > 0 ? static_cast<float>(x / length) : 0;
	s.finish_reason = "stop";
}

// next_batch takes as many of the tokens that are not in the cache as fit.
Batch next_batch(const Model &model, std::map<size_t, Work> &running)
{
	const Network &network = *model.network;
	Batch batch;
	for (auto &[place, w] : running) {
		const Tokens &tokens = w.sequence->tokens;
		if (model.embeds && batch.tokens.size() + tokens.size() > network.batch_tokens)
			continue;
		for (; w.fed < tokens.size() && batch.tokens.size() < network.batch_tokens && batch.outputs.size() < network.batch_outputs; w.fed++) {
			if (w.wants(w.fed)) {
				batch.outputs.push_back({batch.tokens.size(), w.rule(w.fed)});
				batch.scored = batch.scored || w.request->logprobs >= 0;
			}
			batch.tokens.push_back({tokens[w.fed], place, w.fed, tokens.size()});
		}
	}
	return batch;
}

void step(const Model &model, std::map<size_t, Work> &running)
{
	Batch batch = next_batch(model, running);
	model.network->compute(batch);
	for (size_t output = 0; output < batch.outputs.size(); output++) {
		const Batch::Token &token = batch.tokens[batch.outputs[output].token];
		Work &w = running.at(token.place);
		if (model.embeds)
			take_embedding(model, *w.sequence, output);
		else if (!w.finished())
			take(model, w, token.position, output);
	}
}

void admit(Network &network, std::deque<Work> &waiting, std::map<size_t, Work> &running)
{
	for (; !waiting.empty(); waiting.pop_front()) {
		Work &w = waiting.front();
		w.room = expected_length(*w.sequence);
		w.fed = 0;
		std::optional<size_t> place = network.admit(w.room);
		if (!place)
			return;
		running.emplace(*place, std::move(w));
	}
}

} // namespace

size_t expected_length(const Sequence &s)
{
	constexpr size_t modest = 128;
	return std::min(s.limit, s.tokens.size() + std::max(modest, 2 * (s.tokens.size() - s.prompt)));
}

void compute(Model &model, std::vector<Request> &requests)
{
	std::deque<Work> waiting;
	for (Request &r : requests)
		for (Sequence &s : r.sequences)
			waiting.push_back({&r, &s, std::nullopt});
	std::map<size_t, Work> running; // by place
	while (!waiting.empty() || !running.empty()) {
		admit(*model.network, waiting, running);
		step(model, running);
		for (auto next = running.begin(); next != running.end();) {
			auto &[place, w] = *next;
			if (!w.finished() && w.sequence->tokens.size() <= w.room) {
				++next;
				continue;
			}
			model.network->dismiss(place);
			if (!w.finished())
				waiting.push_front(std::move(w));
			next = running.erase(next);
		}
	}
}
