#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "base64.hpp"
#include "request.h"
#include "schema.h"

namespace {

using json = common_json;

// number keeps a float from being printed with the digits of a double.
double number(float x)
{
	char text[32];
	std::snprintf(text, sizeof text, "%.9g", std::max(x, -9999.0F)); // as OpenAI reports an impossible token
	return std::strtod(text, nullptr);
}

json chat_token(const Model &model, llama_token token, float logprob)
{
	std::string text = model.piece(token, true);
	json bytes = json::array();
	for (unsigned char byte : text)
		bytes.push_back(static_cast<int>(byte));
	return {{"token", text}, {"logprob", number(logprob)}, {"bytes", bytes}};
}

json chat_scores(const Model &model, const Sequence &s)
{
	json content = json::array();
	for (size_t i = 0; i < s.scores.size(); i++) {
		json entry = chat_token(model, s.tokens[s.prompt + i], s.scores[i].chosen);
		entry["top_logprobs"] = json::array();
		for (auto [token, logprob] : s.scores[i].likeliest)
			entry["top_logprobs"].push_back(chat_token(model, token, logprob));
		content.push_back(entry);
	}
	return {{"content", content}};
}

// likeliest_by_text includes the chosen token. It leaves out one that would print like an earlier one, as parts of characters do.
json likeliest_by_text(const Model &model, Score score, llama_token chosen)
{
	score.likeliest.emplace_back(chosen, score.chosen);
	json scores = json::object();
	for (auto [token, logprob] : score.likeliest) {
		std::string text = json::parse(json(model.piece(token, true)).dump_safe()).get<std::string>();
		if (!scores.contains(text))
			scores[text] = number(logprob);
	}
	return scores;
}

// end_of returns where a token's piece ends, if the text shows it at the given byte. The text lacks the tokens and the spaces
// that the tokenizer has added, keeps the spaces that it has dropped, and can end inside a token.
size_t end_of(const std::string &piece, const std::string &text, size_t at)
{
	auto shows = [&](size_t from, size_t skipped) { return piece.compare(skipped, text.size() - from, text, from, piece.size() - skipped) == 0; };
	if (shows(at, 0))
		return std::min(text.size(), at + piece.size());
	size_t from = std::min(text.size(), text.find_first_not_of(" \t\r\n", at)), skipped = piece[0] == ' ' ? 1 : 0;
	return from < text.size() && shows(from, skipped) ? std::min(text.size(), from + piece.size() - skipped) : at;
}

json text_offsets(const Model &model, const Request &r, const Sequence &s)
{
	json offsets = json::array();
	std::string text = s.echoed + s.text;
	size_t at = 0, characters = 0;
	for (size_t i = r.echo ? 0 : s.prompt; i < s.tokens.size(); i++) {
		offsets.push_back(characters);
		size_t end = i + 1 == s.prompt ? s.echoed.size() : end_of(model.piece(s.tokens[i], true), i < s.prompt ? s.echoed : text, at);
		for (; at < end; at++)
			characters += (text[at] & 0xc0) != 0x80 ? 1 : 0;
	}
	return offsets;
}

json completion_scores(const Model &model, const Request &r, const Sequence &s)
{
	json tokens = json::array(), chosen = json::array(), likeliest = json::array();
	size_t first = r.first_scored(s);
	for (size_t i = r.echo ? 0 : first; i < s.tokens.size(); i++) {
		tokens.push_back(model.piece(s.tokens[i], true));
		chosen.push_back(i < first ? json() : json(number(s.scores[i - first].chosen)));
		likeliest.push_back(i < first ? json() : likeliest_by_text(model, s.scores[i - first], s.tokens[i]));
	}
	return {{"tokens", tokens}, {"token_logprobs", chosen}, {"top_logprobs", likeliest}, {"text_offset", text_offsets(model, r, s)}};
}

json item(const Model &model, const Request &r, const Sequence &s, size_t index)
{
	if (r.kind == Request::Kind::embedding) {
		json values = json::array();
		for (size_t i = 0; i < s.embedding.size() && !r.base64; i++)
			values.push_back(number(s.embedding[i]));
		if (r.base64)
			values = base64::encode(reinterpret_cast<const char *>(s.embedding.data()), s.embedding.size() * sizeof(float));
		return {{"object", "embedding"}, {"index", index}, {"embedding", values}};
	}
	json choice = {{"index", index}};
	if (r.kind == Request::Kind::chat) {
		choice["message"] = json{{"role", "assistant"}, {"content", s.text}};
		choice["logprobs"] = r.logprobs < 0 ? json() : chat_scores(model, s);
	} else {
		choice["text"] = s.echoed + s.text;
		choice["logprobs"] = r.logprobs < 0 ? json() : completion_scores(model, r, s);
	}
	choice["finish_reason"] = s.finish_reason;
	return choice;
}

json body(const Model &model, const Request &r, const std::string &id)
{
	json items = json::array();
	size_t prompt = 0, generated = 0;
	for (size_t i = 0; i < r.sequences.size(); i++) {
		const Sequence &s = r.sequences[i];
		items.push_back(item(model, r, s, i));
		prompt += i % r.choices == 0 ? s.prompt : 0;
		generated += s.tokens.size() - s.prompt;
	}
	json usage = {{"prompt_tokens", prompt}, {"total_tokens", prompt + generated}};
	if (r.kind == Request::Kind::embedding)
		return {{"object", "list"}, {"model", model.name}, {"data", items}, {"usage", usage}};
	usage["completion_tokens"] = generated;
	const char *object = r.kind == Request::Kind::chat ? "chat.completion" : "text_completion";
	return {{"id", "cmpl-" + id}, {"object", object}, {"created", 0}, {"model", model.name}, {"choices", items}, {"usage", usage}};
}

// fault says what is wrong with a choice, or returns "".
std::string fault(const json &schema, const Sequence &s)
{
	json value = json::parse_no_throw(s.text);
	if (std::string(s.finish_reason) == "length" && (value.is_discarded() || value.is_number())) // more digits might have followed
		return "was cut off after " + std::to_string(s.tokens.size() - s.prompt) + " tokens; raise max_tokens, or limit the lengths in the schema";
	if (value.is_discarded())
		return "is not valid JSON; check that no stop string or pattern can end it early";
	return misfit(schema, value);
}

} // namespace

void check_answer(Request &request)
{
	if (request.schema.is_null() || !request.error.empty())
		return;
	for (const Sequence &s : request.sequences) {
		if (std::string why = fault(request.schema, s); !why.empty()) {
			request.error = "the answer " + why;
			request.rejected = s.text;
			return;
		}
	}
}

std::string write_answer(const Model &model, const Request &request)
{
	std::string id = request.custom_id.is_string() ? request.custom_id.get<std::string>() : "";
	json response = {{"status_code", request.error.empty() ? 200 : 400}, {"request_id", id}}, error;
	if (request.error.empty()) {
		response["body"] = body(model, request, id);
	} else { // OpenAI reports this in the body, and vLLM beside it
		error = json{{"code", "invalid_request"}, {"type", "invalid_request_error"}, {"message", request.error}};
		if (request.rejected) {
			error["code"] = "invalid_answer";
			error["failed_generation"] = *request.rejected;
		}
		response["body"] = json{{"error", error}};
	}
	return json{{"id", "batch_req_" + id}, {"custom_id", request.custom_id}, {"response", response}, {"error", error}}.dump_safe();
}
