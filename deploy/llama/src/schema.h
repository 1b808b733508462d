#pragma once

#include <string>

#include "json.h"

// grammar_of returns the grammar for a JSON schema. It throws if upstream's grammar would ignore a keyword of the schema.
// A grammar only steers the model, and can still allow answers that do not fit.
std::string grammar_of(const common_json &schema);

// misfit says why a value does not fit a schema that grammar_of has accepted. It returns "" if the value fits.
std::string misfit(const common_json &schema, const common_json &value);

// is_annotation reports whether a keyword of a schema has no effect on what fits.
bool is_annotation(const std::string &key);
