#pragma once

#include <deque>
#include <map>

#include "chooser.h"

// Work is a sequence that has not finished.
struct Work {
	Request *request;
	Sequence *sequence;
	std::optional<Chooser> chooser = std::nullopt;
	size_t room = 0;     // for its tokens in the cache
	size_t fed = 0;      // those that are there
	size_t guesses = 32; // how many tokens of its draft are worth trying at once

	bool finished() const { return sequence->finish_reason != nullptr || !request->error.empty(); }
};

// An Engine computes many sequences at a time. None of them affects another's result.
class Engine {
public:
	explicit Engine(const Model &model) : model(model) {}

	// add takes a request, which must stay where it is until it has finished.
	void add(Request &request);

	// hungry reports whether the next batch might have room for more sequences than there are.
	bool hungry() const { return waiting.size() < model.network->batch_outputs; }

	// step computes one batch.
	void step();

	// reload fills the cache again, after a checkpoint has lost it.
	void reload();

	// done returns about how much of the work that was added has been done, from 0 to 1.
	double done() const;

private:
	const Model &model;
	std::deque<Work> waiting;
	std::map<size_t, Work> running; // by place
	size_t added = 0;
};

// expected_length trusts a modest max_tokens. Otherwise it triples an answer's room each time that it starts again.
size_t expected_length(const Sequence &s);
