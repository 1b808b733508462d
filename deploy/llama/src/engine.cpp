// A sequence starts as soon as the cache has room for its expected length. If it outgrows that room, it waits and starts
// again, with what it has generated as part of its prompt. That gives the same bits.

#include "engine.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace {

constexpr size_t fewest_guesses = 4, most_guesses = 128;

// wants reports whether the logits that follow a position are needed.
bool wants(const Work &w, size_t position)
{
	bool unscored = w.request->echo && w.request->logprobs >= 0 && position >= w.sequence->scores.size();
	return unscored || position + 1 >= w.sequence->tokens.size();
}

// rule says how the token that follows a position is chosen, or which it is.
sheaf_rule rule(const Work &w, size_t position)
{
	sheaf_rule r = rule_for(w.request->sampling, w.sequence->seed, position);
	if (position + 1 < w.sequence->tokens.size())
		r.token = w.sequence->tokens[position + 1];
	return r;
}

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

// next_batch takes as many of the tokens that are not in the cache as fit, and after each sequence's last the guesses.
Batch next_batch(const Model &model, std::map<size_t, Work> &running)
{
	const Network &network = *model.network;
	Batch batch;
	for (auto &[place, w] : running) {
		const Tokens &tokens = w.sequence->tokens;
		if (model.embeds && batch.tokens.size() + tokens.size() > network.batch_tokens)
			continue;
		Tokens guessed = w.sequence->draft.guess(w.sequence->text, std::min(w.guesses, w.room - tokens.size()));
		for (size_t position = w.fed; position < tokens.size() + guessed.size(); position++) {
			if (batch.tokens.size() == network.batch_tokens || batch.outputs.size() == network.batch_outputs)
				return batch;
			if (wants(w, position)) {
				batch.outputs.push_back({batch.tokens.size(), rule(w, position)});
				batch.scored = batch.scored || w.request->logprobs >= 0;
			}
			llama_token token = position < tokens.size() ? tokens[position] : guessed[position - tokens.size()];
			batch.tokens.push_back({token, place, position, tokens.size()});
			w.fed = std::min(position + 1, tokens.size());
		}
	}
	return batch;
}

// take_all uses a batch's outputs. One that follows a guess counts only if the guess was right.
void take_all(const Model &model, const Batch &batch, std::map<size_t, Work> &running)
{
	for (size_t output = 0; output < batch.outputs.size(); output++) {
		const Batch::Token &token = batch.tokens[batch.outputs[output].token];
		Work &w = running.at(token.place);
		const Tokens &tokens = w.sequence->tokens;
		if (w.finished() || token.position >= tokens.size())
			continue;
		if (token.id != tokens[token.position]) {
			w.guesses = std::max(fewest_guesses, w.guesses / 4);
			continue;
		}
		if (token.position == w.fed) {
			w.fed++;
			w.guesses = std::min(most_guesses, w.guesses + 1);
		}
		if (model.embeds)
			take_embedding(model, *w.sequence, output);
		else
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
	return std::min(s.limit, s.tokens.size() + std::max({modest, 2 * (s.tokens.size() - s.prompt), s.draft.size() + fewest_guesses}));
}

void Engine::add(Request &request)
{
	for (Sequence &s : request.sequences)
		waiting.push_back({&request, &s});
	added += request.sequences.size();
	request.unfinished = request.sequences.size();
}

void Engine::step()
{
	admit(*model.network, waiting, running);
	if (running.empty())
		return;
	Batch batch = next_batch(model, running);
	model.network->compute(batch);
	take_all(model, batch, running);
	for (auto next = running.begin(); next != running.end();) {
		auto &[place, w] = *next;
		if (!w.finished() && w.sequence->tokens.size() <= w.room) {
			++next;
			continue;
		}
		model.network->dismiss(place);
		if (w.finished())
			w.request->unfinished--;
		else
			waiting.push_front(std::move(w));
		next = running.erase(next);
	}
}

void Engine::reload()
{
	if (!model.needs)
		return;
	Network &network = *model.network;
	network.make_again();
	Batch batch;
	for (const auto &[place, w] : running) {
		for (size_t position = 0; position < w.fed; position++) {
			batch.tokens.push_back({w.sequence->tokens[position], place, position, w.fed});
			if (batch.tokens.size() == network.batch_tokens)
				network.compute(std::exchange(batch, {}));
		}
	}
	if (!batch.tokens.empty())
		network.compute(batch);
}

double Engine::done() const
{
	auto sequences = static_cast<double>(added - waiting.size() - running.size());
	for (const auto &[place, w] : running)
		sequences += static_cast<double>(w.fed) / static_cast<double>(w.room);
	return added > 0 ? sequences / static_cast<double>(added) : 0;
}
