#pragma once

#include <string>

#include "json.h"

// grammar_of returns the grammar for a JSON schema. It throws if upstream's grammar would ignore a part of the schema.
std::string grammar_of(const common_json &schema);
