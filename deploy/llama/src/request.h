// A line of a file in OpenAI's batch format, and the line that answers it.
#pragma once

#include <string>
#include <vector>

#include "draft.h"

// Sequence is one choice of a completion, or one text to embed.
struct Sequence {
	Tokens tokens;     // the prompt, and then what has been generated
	size_t prompt = 0; // its length
	size_t limit = 0;  // of all tokens
	uint32_t seed = 0;
	std::string echoed; // the prompt as text, if the request asks for it
	Draft draft;

	const char *finish_reason = nullptr;
	std::string text;          // what has been generated
	std::vector<Score> scores; // if they were asked for, one for each token from Request::first_scored on
	std::vector<float> embedding;
};

struct Sampling {
	float temperature = 1, top_p = 1, min_p = 0, frequency_penalty = 0, presence_penalty = 0;
	int top_k = 0;
	std::vector<llama_logit_bias> biases;
	std::string grammar;
};

struct Request {
	enum class Kind { chat, completion, embedding };

	common_json custom_id;
	std::string error;                   // why it has no answer
	std::optional<std::string> rejected; // what the model wrote, if that is the reason
	Kind kind = Kind::chat;
	std::vector<Sequence> sequences;
	size_t choices = 1;    // sequences for each prompt
	size_t unfinished = 0; // of its sequences

	Sampling sampling;
	common_json schema; // null if any text will do
	std::vector<std::string> stop;
	int logprobs = -1; // how many of the likeliest tokens to report; -1 asks for no scores at all
	bool echo = false, base64 = false;

	size_t first_scored(const Sequence &s) const { return echo ? 1 : s.prompt; }
};

// read_request never fails. A line that cannot be computed becomes a Request with an error.
Request read_request(Model &model, const std::string &line);

// read_drafts takes them from the line of a claimed answer, which may be anything.
void read_drafts(const Model &model, const std::string &line, Request &request);

// check_answer gives a finished request an error if any of its choices does not fit its schema.
void check_answer(Request &request);

// write_answer returns the line for a request whose sequences have finished.
std::string write_answer(const Model &model, const Request &request);
