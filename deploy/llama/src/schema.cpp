#include "schema.h"

#include <algorithm>
#include <stdexcept>

#include "json-schema-to-grammar.h"

namespace {

using json = common_json;

bool is_one_of(const std::string &word, std::initializer_list<const char *> words) { return std::find(words.begin(), words.end(), word) != words.end(); }

bool is_enforced(const json &schema, const std::string &key)
{
	const json &value = schema.at(key);
	if (is_one_of(key, {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"}))
		return value.is_number() && schema.contains("type") && schema.at("type").dump().find("integer") != std::string::npos;
	if (key == "format")
		return value.is_string() && is_one_of(value.get<std::string>(), {"date", "time", "date-time", "uuid"});
	if (key == "pattern") // upstream falls back to the rule for any string
		return json_schema_to_grammar(json{{"type", "string"}, {"pattern", value}}).find("string ::=") == std::string::npos;
	if (key == "required")
		return std::all_of(value.begin(), value.end(), [&](const json &name) { return schema.contains("properties") && schema.at("properties").contains(name); });
	return is_annotation(key) || is_one_of(key, {"type", "enum", "const", "$ref", "minLength", "maxLength", "minItems", "maxItems"});
}

// check refuses what the grammar would ignore in every answer. misfit finds the rest.
void check(const json &schema, const std::string &grammar)
{
	if (!schema.is_object())
		return;
	for (const auto &[key, value] : schema.items()) {
		bool has_several = is_one_of(key, {"properties", "$defs", "definitions", "anyOf", "oneOf", "allOf", "prefixItems"});
		if (is_one_of(key, {"$ref", "anyOf", "oneOf", "allOf"}) && schema.contains("properties"))
			throw std::runtime_error("the schema's \"" + key + "\" cannot be enforced beside \"properties\"; merge them");
		if (key == "allOf" && grammar.find("::= \"{\" space \"}\"\n") != std::string::npos) // what upstream makes of parts that it cannot merge
			throw std::runtime_error("the schema's \"allOf\" cannot be enforced; merge its parts");
		if (has_several || (key == "items" && value.is_array()))
			std::for_each(value.begin(), value.end(), [&](const json &part) { check(part, grammar); });
		else if (key == "items" || key == "additionalProperties")
			check(value, grammar);
		else if (!is_enforced(schema, key))
			throw std::runtime_error("the schema's \"" + key + "\": " + value.dump_safe() + " cannot be enforced; remove or simplify it");
	}
}

} // namespace

bool is_annotation(const std::string &key) { return is_one_of(key, {"title", "description", "default", "examples", "$schema", "$id", "$comment"}); }

std::string grammar_of(const json &schema)
{
	std::string grammar = json_schema_to_grammar(schema); // first, since it refuses malformed schemas
	check(schema, grammar);
	return grammar;
}
