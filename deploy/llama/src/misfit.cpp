// A validator for the keywords of JSON Schema that grammar_of accepts. It shares nothing with upstream's grammars, which
// drop some keywords because of their neighbours.

#include <algorithm>
#include <cmath>
#include <regex>
#include <sstream>
#include <stdexcept>

#include "../src/unicode.h" // common has a header of the same name
#include "schema.h"

namespace {

using json = common_json;

constexpr size_t deepest = 256, most_steps = 1 << 20;

std::wstring characters(const json &text)
{
	std::vector<uint32_t> points = unicode_cpts_from_utf8(text.get<std::string>());
	return {points.begin(), points.end()};
}

// exact keeps all digits of a 64-bit integer.
long double exact(const json &number)
{
	long double rounded = number.get<double>();
	return number.is_number_integer() && std::abs(rounded) < 0x1p63 ? number.get<int64_t>() : rounded;
}

bool has_type(const json &value, const json &type)
{
	return (type == "null" && value.is_null()) || (type == "boolean" && value.is_boolean()) || (type == "string" && value.is_string()) ||
	       (type == "array" && value.is_array()) || (type == "object" && value.is_object()) || (type == "number" && value.is_number()) ||
	       (type == "integer" && value.is_number() && value.get<double>() == std::floor(value.get<double>()));
}

bool has_format(const std::string &text, const std::string &format)
{
	static const std::string leap_year = R"((\d\d(0[48]|[2468][048]|[13579][26])|([02468][048]|[13579][26])00))";
	static const std::string date = R"((\d{4}-((0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31)|)" + leap_year + "-02-29)";
	static const std::string minute = R"(([01]\d|2[0-3]):[0-5]\d)", time = minute + R"(:[0-5]\d(\.\d+)?(Z|[-+])" + minute + ")";
	static const std::map<std::string, std::regex> formats = {
		{"date", std::regex(date)},
		{"time", std::regex(time)},
		{"date-time", std::regex(date + "T" + time)},
		{"uuid", std::regex("[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}")},
	};
	return std::regex_match(text, formats.at(format));
}

// obeys applies a keyword that has no schemas of its own. An unknown keyword is never obeyed.
bool obeys(const json &value, const std::string &key, const json &rule)
{
	if (key == "type") // a single type is iterated like a list of one
		return std::any_of(rule.begin(), rule.end(), [&](const json &type) { return has_type(value, type); });
	if (key == "enum")
		return std::any_of(rule.begin(), rule.end(), [&](const json &choice) { return value == choice; });
	if (key == "const")
		return value == rule;
	if (key == "required")
		return !value.is_object() || std::all_of(rule.begin(), rule.end(), [&](const json &name) { return value.contains(name); });
	if (key == "pattern")
		return !value.is_string() || std::regex_search(characters(value), std::wregex(characters(rule)));
	if (key == "format")
		return !value.is_string() || has_format(value, rule);
	if (key == "minLength")
		return !value.is_string() || characters(value).size() >= exact(rule);
	if (key == "maxLength")
		return !value.is_string() || characters(value).size() <= exact(rule);
	if (key == "minItems")
		return !value.is_array() || value.size() >= exact(rule);
	if (key == "maxItems")
		return !value.is_array() || value.size() <= exact(rule);
	if (key == "minimum")
		return !value.is_number() || exact(value) >= exact(rule);
	if (key == "maximum")
		return !value.is_number() || exact(value) <= exact(rule);
	if (key == "exclusiveMinimum")
		return !value.is_number() || exact(value) > exact(rule);
	if (key == "exclusiveMaximum")
		return !value.is_number() || exact(value) < exact(rule);
	return is_annotation(key) || key == "$defs" || key == "definitions";
}

class Validator {
public:
	explicit Validator(const json &root) : root(root) {}

	bool fits(const json &schema, const json &value)
	{
		if (depth >= deepest || ++steps > most_steps)
			throw std::runtime_error("it is nested too deeply");
		depth++;
		bool all = schema.is_object() || schema == true;
		for (auto rule = schema.begin(); all && schema.is_object() && rule != schema.end(); ++rule) {
			all = apply(schema, rule.key(), value);
			if (all)
				broken.clear();
			else if (broken.empty())
				broken = rule.key();
		}
		depth--;
		return all;
	}

	std::string broken; // the innermost keyword that has failed

private:
	bool apply(const json &schema, const std::string &key, const json &value)
	{
		const json &rule = schema.at(key);
		if (key == "$ref")
			return fits(target(rule), value);
		if (key == "allOf")
			return std::all_of(rule.begin(), rule.end(), [&](const json &part) { return fits(part, value); });
		if (key == "anyOf" || key == "oneOf") {
			auto count = std::count_if(rule.begin(), rule.end(), [&](const json &part) { return fits(part, value); });
			broken.clear();
			return key == "oneOf" ? count == 1 : count > 0;
		}
		if (key == "properties" || key == "additionalProperties")
			return !value.is_object() || members_fit(schema, key, value);
		if (key == "items" || key == "prefixItems")
			return !value.is_array() || items_fit(schema, key, value);
		return obeys(value, key, rule);
	}

	bool members_fit(const json &schema, const std::string &key, const json &object)
	{
		for (const auto &[name, member] : object.items()) {
			bool listed = schema.contains("properties") && schema.at("properties").contains(name);
			if (listed == (key == "properties") && !fits(listed ? schema.at(key).at(name) : schema.at(key), member))
				return false;
		}
		return true;
	}

	bool items_fit(const json &schema, const std::string &key, const json &array)
	{
		const json &rule = schema.at(key);
		size_t first = !rule.is_array() && key == "items" && schema.contains("prefixItems") ? schema.at("prefixItems").size() : 0;
		size_t end = rule.is_array() ? std::min(rule.size(), array.size()) : array.size();
		for (size_t i = first; i < end; i++)
			if (!fits(rule.is_array() ? rule.at(i) : rule, array.at(i)))
				return false;
		return true;
	}

	const json &target(const std::string &reference) const
	{
		if (reference.rfind("#/", 0) != 0)
			throw std::runtime_error("a $ref must start with #/");
		const json *found = &root;
		std::istringstream names(reference.substr(2));
		for (std::string name; std::getline(names, name, '/');)
			found = found->is_array() ? &found->at(std::stoul(name)) : &found->at(name);
		return *found;
	}

	const json &root;
	size_t depth = 0, steps = 0;
};

} // namespace

std::string misfit(const json &schema, const json &value)
{
	try {
		Validator validator(schema);
		return validator.fits(schema, value) ? "" : "breaks the schema's \"" + validator.broken + "\"";
	} catch (const std::bad_alloc &) {
		throw; // it depends on the other requests
	} catch (const std::exception &e) {
		return std::string("cannot be checked against the schema: ") + e.what();
	}
}
