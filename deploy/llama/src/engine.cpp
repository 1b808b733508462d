// Sequences are computed in groups, each of which starts with an empty cache. No cell is reused within a group, so every
// sequence lies in the cache in the order of its positions. If the cache fills up, the unfinished sequences start again in
// the next group, with what they have generated as part of their prompts. That gives the same bits.

#include "engine.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <numeric>
#include <stdexcept>

#include "chooser.h"

namespace {

struct Work {
	Request *request;
	Sequence *sequence;
	std::optional<Chooser> chooser;
	size_t fed = 0; // its tokens that are in the cache

	bool finished() const { return sequence->finish_reason != nullptr || !request->error.empty(); }

	// wants reports whether the logits that follow a position are needed.
	bool wants(size_t position) const
	{
		bool unscored = request->echo && request->logprobs >= 0 && position >= sequence->scores.size();
		return unscored || position + 1 == sequence->tokens.size();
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

// take uses the logits that follow a position: to score the next token of the prompt, or to generate one.
void take(const Model &model, Work &w, size_t position, const float *logits)
{
	const Request &r = *w.request;
	Sequence &s = *w.sequence;
	if (position + 1 == s.tokens.size() && s.tokens.size() < s.limit) {
		if (!w.chooser)
			w.chooser.emplace(model, r.sampling, s.seed);
		llama_token token = w.chooser->choose(logits);
		if (token == LLAMA_TOKEN_NULL) {
			w.request->error = "no answer can satisfy the schema";
			return;
		}
		s.tokens.push_back(token);
		bool ends = llama_vocab_is_eog(model.vocab, token);
		std::string piece = ends ? "" : model.piece(token, !r.sampling.grammar.empty()); // a grammar reads special tokens as text
		s.text += piece;
		if (ends || cut_at_stop(s.text, piece.size(), r.stop))
			s.finish_reason = "stop";
	}
	if (r.logprobs >= 0 && position + 1 < s.tokens.size())
		s.scores.push_back(score(logits, model.vocabulary, s.tokens[position + 1], r.logprobs));
	if (!w.finished() && position + 2 >= s.limit)
		s.finish_reason = "length";
}

void take_embedding(const Model &model, Sequence &s, llama_seq_id id)
{
	const float *values = llama_get_embeddings_seq(model.context.get(), id);
	s.embedding.assign(values, values + llama_model_n_embd_out(model.weights.get()));
	double length = std::sqrt(std::inner_product(s.embedding.begin(), s.embedding.end(), values, 0.0));
	for (float &x : s.embedding)
		x = length > 0 ? static_cast<float>(x / length) : 0;
	s.finish_reason = "stop";
}

// step computes one batch of the group's tokens, and returns their number, which is at most room.
size_t step(Model &model, std::vector<Work> &group, size_t room)
{
	struct Output {
		llama_seq_id id;
		size_t position;
		int index;
	};
	std::vector<Output> outputs;
	llama_context *context = model.context.get();
	llama_batch_ext_ptr batch(llama_batch_ext_init(context));
	size_t count = 0;
	room = std::min<size_t>(room, llama_n_batch(context));
	for (llama_seq_id id = 0; id < static_cast<llama_seq_id>(group.size()); id++)
		for (Work &w = group[id]; !w.finished() && w.fed < w.sequence->tokens.size() && count < room && outputs.size() < model.outputs; w.fed++, count++) {
			auto position = static_cast<llama_pos>(w.fed);
			int index = llama_batch_ext_add_token(batch.get(), id, w.sequence->tokens[w.fed]);
			llama_batch_ext_set_pos(batch.get(), index, &position);
			llama_batch_ext_set_output_logits(batch.get(), index, model.embeds || w.wants(w.fed));
			if (w.wants(w.fed))
				outputs.push_back({id, w.fed, index});
		}
	if (count > 0 && llama_process(context, LLAMA_PROCESS_TYPE_DECODE, batch.get()) != 0)
		throw std::runtime_error("the model failed to compute a batch; if it ran out of memory, raise the limit with --memory");
	for (const Output &output : outputs) {
		Work &w = group[output.id];
		if (model.embeds)
			take_embedding(model, *w.sequence, output.id);
		else if (!w.finished())
			take(model, w, output.position, llama_get_logits_ith(context, output.index));
	}
	return count;
}

// expected_length trusts a modest max_tokens. Otherwise it triples an answer's room each time that it starts again.
size_t expected_length(const Sequence &s)
{
	constexpr size_t modest = 128;
	return std::min(s.limit, s.tokens.size() + std::max(modest, 2 * (s.tokens.size() - s.prompt)));
}

std::vector<Work> next_group(const Model &model, std::deque<Work> &waiting)
{
	std::vector<Work> group;
	for (size_t reserved = 0; !waiting.empty() && group.size() < llama_n_seq_max(model.context.get()); waiting.pop_front()) {
		const Sequence &s = *waiting.front().sequence;
		reserved += expected_length(s);
		if (reserved > model.cells)
			break;
		group.push_back(std::move(waiting.front()));
	}
	return group;
}

} // namespace

void compute(Model &model, std::vector<Request> &requests)
{
	std::deque<Work> waiting;
	for (Request &r : requests)
		for (Sequence &s : r.sequences)
			waiting.push_back({&r, &s, std::nullopt});
	while (!waiting.empty()) {
		std::vector<Work> group = next_group(model, waiting);
		llama_memory_clear(llama_get_memory(model.context.get()), false);
		for (size_t room = model.cells; size_t count = step(model, group, room);)
			room -= count;
		for (auto w = group.rbegin(); w != group.rend(); ++w)
			if (!w->finished())
				waiting.emplace_front(std::move(*w)).fed = 0;
	}
}
