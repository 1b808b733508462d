#include "request.h"

#include <cmath>
#include <set>
#include <stdexcept>

#include "schema.h"

namespace {

using json = common_json;

constexpr size_t most_sequences = 2048, deepest = 64, longest_line = 16 << 20;

void require(bool holds, const std::string &otherwise)
{
	if (!holds)
		throw std::runtime_error(otherwise);
}

// Fields reads an object, and remembers which keys were read, so that no parameter is ignored. Null counts as absent.
class Fields {
public:
	Fields(const json &object, const std::string &name) : object(object) { require(object.is_object(), name + " must be an object"); }

	const json *find(const std::string &key)
	{
		known.insert(key);
		return object.contains(key) && !object.at(key).is_null() ? &object.at(key) : nullptr;
	}

	const json &need(const std::string &key)
	{
		require(find(key) != nullptr, key + " is missing");
		return object.at(key);
	}

	std::string text(const std::string &key, const char *absent = nullptr)
	{
		if (absent != nullptr && find(key) == nullptr)
			return absent;
		require(need(key).is_string(), key + " must be a string");
		return need(key).get<std::string>();
	}

	bool flag(const std::string &key)
	{
		const json *value = find(key);
		require(value == nullptr || value->is_boolean(), key + " must be true or false");
		return value != nullptr && value->get<bool>();
	}

	float number(const std::string &key, float absent, int least, int most)
	{
		const json *value = find(key);
		require(value == nullptr || (value->is_number() && value->get<double>() >= least && value->get<double>() <= most),
			key + " must be a number from " + std::to_string(least) + " to " + std::to_string(most));
		return value != nullptr ? static_cast<float>(value->get<double>()) : absent;
	}

	int integer(const std::string &key, int absent, int least, int most)
	{
		float value = number(key, static_cast<float>(absent), least, most);
		require(value == std::floor(value), key + " must be a whole number");
		return static_cast<int>(value);
	}

	void refuse_others() const
	{
		for (const auto &[key, value] : object.items())
			require(value.is_null() || known.count(key) > 0, key + " is not supported");
	}

private:
	const json &object;
	std::set<std::string> known;
};

// is_shallow reports whether some JSON can be parsed and copied without overflowing the stack.
bool is_shallow(const std::string &line)
{
	size_t depth = 0;
	bool quoted = false;
	for (size_t i = 0; i < line.size() && depth <= deepest; i++) {
		char c = line[i];
		i += quoted && c == '\\' ? 1 : 0;
		quoted = quoted != (c == '"');
		if (!quoted && (c == '[' || c == '{'))
			depth++;
		else if (!quoted && (c == ']' || c == '}') && depth > 0)
			depth--;
	}
	return depth <= deepest;
}

// find_id returns the custom_id of a line that may not be valid as a whole, or null.
json find_id(const std::string &line)
{
	const std::string key = "\"custom_id\"";
	size_t at = line.find(key);
	size_t start = at == std::string::npos ? at : line.find_first_not_of(" \t:", at + key.size());
	for (size_t end = start; end != std::string::npos && end - start < 1000; end = line.find('"', end + 1))
		if (json id = json::parse_no_throw(line.substr(start, end + 1 - start)); id.is_string())
			return id;
	return nullptr;
}

Tokens read_tokens(const Model &model, const json &prompt, const std::string &key)
{
	if (prompt.is_string())
		return model.tokenize(prompt.get<std::string>(), true);
	require(prompt.is_array(), key + " must be a string, a list of tokens, or a list of either");
	Tokens tokens;
	for (const json &token : prompt) {
		require(token.is_number_integer() && token.get<double>() >= 0 && token.get<double>() < model.vocabulary, key + " has a token that the model does not know");
		tokens.push_back(token.get<int>());
	}
	return tokens;
}

std::vector<Tokens> read_prompts(const Model &model, Fields &body, const std::string &key)
{
	const json &given = body.need(key);
	if (!given.is_array() || given.empty() || given.front().is_number())
		return {read_tokens(model, given, key)};
	std::vector<Tokens> prompts;
	for (const json &prompt : given)
		prompts.push_back(read_tokens(model, prompt, key));
	return prompts;
}

std::string read_content(const json &content)
{
	if (content.is_string())
		return content.get<std::string>();
	require(content.is_array(), "content must be a string or a list of parts");
	std::string text;
	for (const json &item : content) {
		Fields part(item, "each part of content");
		require(part.text("type") == "text", "only text is supported in content");
		text += (text.empty() ? "" : "\n") + part.text("text");
		part.refuse_others();
	}
	return text;
}

// shows_user reports whether the chat template prints a user's last message. Some templates are only a name.
bool shows_user(Model &model, json variables)
{
	const std::string marker = "7f3a9c51";
	json *last = nullptr;
	for (json &message : variables["messages"])
		if (message.at("role") == "user")
			last = &message;
	if (last == nullptr)
		return true;
	(*last)["content"] = marker;
	return model.chat_prompt(variables).find(marker) != std::string::npos;
}

Tokens read_chat(Model &model, Fields &body)
{
	const json &given = body.need("messages"), *more = body.find("chat_template_kwargs");
	require(given.is_array() && !given.empty(), "messages must be a list that is not empty");
	require(more == nullptr || (more->is_object() && !more->contains("messages")), "chat_template_kwargs must be an object, without messages");
	json variables = more != nullptr ? *more : json::object(), messages = json::array();
	for (const json &item : given) {
		Fields message(item, "each message");
		std::string role = message.text("role");
		require(role == "system" || role == "developer" || role == "user" || role == "assistant", "the role " + role + " is not supported");
		messages.push_back({{"role", role == "developer" ? "system" : role}, {"content", read_content(message.need("content"))}});
		if (message.find("name") != nullptr)
			messages.back()["name"] = message.text("name");
		message.refuse_others();
	}
	variables["messages"] = messages;
	require(shows_user(model, variables), "the model's chat template leaves out what the user says; use /v1/completions");
	return model.tokenize(model.chat_prompt(variables), false);
}

json read_schema(const json &given)
{
	Fields format(given, "response_format");
	std::string type = format.text("type");
	json schema;
	if (type == "json_object") {
		schema = json{{"type", "object"}};
	} else if (type == "json_schema") {
		Fields wrapper(format.need("json_schema"), "json_schema");
		wrapper.text("name", ""), wrapper.text("description", ""), wrapper.flag("strict"); // a schema is always enforced
		schema = wrapper.need("schema");
		wrapper.refuse_others();
	} else {
		require(type == "text", "response_format must have the type text, json_object or json_schema");
	}
	format.refuse_others();
	return schema;
}

std::string read_grammar(const Model &model, const json &schema)
{
	std::string grammar = grammar_of(schema);
	require(llama_sampler_ptr(llama_sampler_init_grammar(model.vocab, grammar.c_str(), "root")) != nullptr, "the schema cannot be turned into a grammar");
	return grammar;
}

Sampling read_sampling(const Model &model, Fields &body)
{
	Sampling s;
	s.temperature = body.number("temperature", 1, 0, 2);
	if (s.temperature < 1e-5F) // dividing by it would overflow
		s.temperature = 0;
	require(body.number("repetition_penalty", 1, 0, 2) == 1, "repetition_penalty is not supported; use frequency_penalty");
	s.top_p = body.number("top_p", 1, 0, 1);
	s.min_p = body.number("min_p", 0, 0, 1);
	s.top_k = body.integer("top_k", 0, -1, 1'000'000);
	s.frequency_penalty = body.number("frequency_penalty", 0, -2, 2);
	s.presence_penalty = body.number("presence_penalty", 0, -2, 2);
	if (const json *given = body.find("logit_bias")) {
		Fields biases(*given, "logit_bias");
		for (const auto &[key, value] : given->items())
			s.biases.push_back({read_tokens(model, json::array({json::parse_no_throw(key)}), "logit_bias")[0], biases.number(key, 0, -100, 100)});
	}
	return s;
}

std::vector<std::string> read_stops(const json *given)
{
	std::vector<std::string> stops;
	for (const json &stop : given == nullptr ? json::array() : given->is_array() ? *given : json::array({*given})) {
		require(stop.is_string() && !stop.get<std::string>().empty(), "stop must be a string or a list of strings, none of them empty");
		stops.push_back(stop.get<std::string>());
	}
	return stops;
}

// read_seed falls back to the request's ID, so that equal prompts get different answers, wherever they are in the file.
uint32_t read_seed(const json *given, const json &custom_id)
{
	require(given == nullptr || given->is_number_integer(), "seed must be a whole number");
	uint32_t hash = 2166136261; // FNV-1a
	for (unsigned char c : (given != nullptr ? *given : custom_id).dump_safe())
		hash = (hash ^ c) * 16777619;
	return hash;
}

// add_sequences gives each prompt its choices. answer is the most tokens to generate, or -1 for as many as fit.
void add_sequences(const Model &model, Request &r, const std::vector<Tokens> &prompts, int answer, uint32_t seed)
{
	require(prompts.size() * r.choices <= most_sequences, "the number of prompts times n must not exceed " + std::to_string(most_sequences));
	for (const Tokens &prompt : prompts) {
		size_t needed = prompt.size() + (answer < 0 ? 1 : answer);
		require(!prompt.empty(), "a prompt is empty");
		require(needed <= model.longest, "the prompt has " + std::to_string(prompt.size()) + " tokens" +
							 (answer > 0 ? " and max_tokens is " + std::to_string(answer) : "") + ", but the context has room for " + std::to_string(model.longest));
		for (size_t choice = 0; choice < r.choices; choice++) {
			Sequence &s = r.sequences.emplace_back();
			s.tokens = prompt;
			s.prompt = prompt.size();
			s.limit = answer < 0 ? model.longest : needed;
			s.seed = (seed + r.sequences.size()) % LLAMA_DEFAULT_SEED; // which would ask for a random one
		}
	}
}

void keep_prompts(const Model &model, const json &given, Request &r)
{
	for (size_t i = 0; i < r.sequences.size(); i++) {
		Sequence &s = r.sequences[i];
		const json &prompt = given.is_array() && !given.front().is_number() ? given.at(i / r.choices) : given;
		if (prompt.is_string())
			s.echoed = prompt.get<std::string>();
		else
			for (llama_token token : s.tokens)
				s.echoed += model.piece(token, true);
	}
}

void read_generation(Model &model, Fields &body, Request &r)
{
	constexpr int most_logprobs = 20, most_tokens = 10'000'000;
	require(!model.embeds, "the model gives only embeddings; use /v1/embeddings");
	require(!body.flag("stream"), "stream is not supported");
	r.choices = body.integer("n", 1, 1, 128);
	r.sampling = read_sampling(model, body);
	if (const json *format = body.find("response_format"))
		r.schema = read_schema(*format);
	if (!r.schema.is_null())
		r.sampling.grammar = read_grammar(model, r.schema);
	r.stop = read_stops(body.find("stop"));
	uint32_t seed = read_seed(body.find("seed"), r.custom_id);
	if (r.kind == Request::Kind::completion) {
		r.echo = body.flag("echo");
		r.logprobs = body.integer("logprobs", -1, 0, most_logprobs);
		add_sequences(model, r, read_prompts(model, body, "prompt"), body.integer("max_tokens", 16, 0, most_tokens), seed);
		if (r.echo)
			keep_prompts(model, body.need("prompt"), r);
		return;
	}
	int likeliest = body.integer("top_logprobs", 0, 0, most_logprobs);
	r.logprobs = body.flag("logprobs") ? likeliest : -1;
	require(likeliest == 0 || r.logprobs >= 0, "top_logprobs needs logprobs to be true");
	int answer = body.integer("max_completion_tokens", body.integer("max_tokens", -1, 1, most_tokens), 1, most_tokens);
	add_sequences(model, r, {read_chat(model, body)}, answer, seed);
}

void read_line(Model &model, const std::string &line, Request &r)
{
	r.custom_id = find_id(line);
	require(line.size() <= longest_line, "the line is longer than 16 MiB");
	require(is_shallow(line), "the line is nested too deeply");
	json parsed = json::parse_no_throw(line);
	require(!parsed.is_discarded(), "the line is not valid JSON in UTF-8, which has no NaN and no unpaired surrogate");
	Fields request(parsed, "the line");
	r.custom_id = request.need("custom_id");
	require(r.custom_id.is_string(), "custom_id must be a string");
	require(request.text("method", "POST") == "POST", "method must be POST");
	std::string url = request.text("url");
	if (url.rfind("/v1/", 0) != 0) { // Azure's files have no version
		url.insert(0, "/v1");
	}
	Fields body(request.need("body"), "body");
	request.refuse_others();
	body.text("model", ""), body.text("user", ""), body.text("service_tier", ""), body.find("metadata"), body.flag("store"); // these never affect an answer
	if (url == "/v1/embeddings") {
		require(model.embeds, "the model generates text, not embeddings; use an embedding model");
		std::string format = body.text("encoding_format", "float");
		require(format == "float" || format == "base64", "encoding_format must be float or base64");
		r.kind = Request::Kind::embedding;
		r.base64 = format == "base64";
		add_sequences(model, r, read_prompts(model, body, "input"), 0, 0);
	} else {
		require(url == "/v1/chat/completions" || url == "/v1/completions", "url must be /v1/chat/completions, /v1/completions or /v1/embeddings");
		r.kind = url == "/v1/completions" ? Request::Kind::completion : Request::Kind::chat;
		read_generation(model, body, r);
	}
	body.refuse_others();
}

const json &claimed_text(const json &body, size_t choice)
{
	if (body.contains("error"))
		return body.at("error").at("failed_generation");
	const json &item = body.at("choices").at(choice);
	return item.contains("message") ? item.at("message").at("content") : item.at("text");
}

} // namespace

Request read_request(Model &model, const std::string &line)
{
	Request r;
	try {
		read_line(model, line, r);
	} catch (const std::bad_alloc &) {
		throw; // it depends on the other requests
	} catch (const std::exception &e) {
		r.error = e.what();
		r.sequences.clear();
	}
	return r;
}

void read_drafts(const Model &model, const std::string &line, Request &request)
{
	if (request.kind == Request::Kind::embedding || line.size() > longest_line || !is_shallow(line))
		return;
	try {
		const json answer = json::parse(line), &body = answer.at("response").at("body");
		for (size_t i = 0; i < request.sequences.size(); i++) {
			Sequence &s = request.sequences[i];
			s.draft = Draft(model, claimed_text(body, i).get<std::string>().substr(s.echoed.size(), most_per_token * (s.limit - s.prompt)));
		}
	} catch (const std::bad_alloc &) {
		throw;
	} catch (const std::exception &) { // NOLINT(bugprone-empty-catch): the answer is then generated token by token
	}
}
