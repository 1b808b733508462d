// An answer that somebody claims lets the engine guess many tokens at once, and confirm them in one pass. A guess never
// changes what is computed, only how long it takes.
#pragma once

#include <map>

#include "model.h"

class Draft {
public:
	Draft() = default;
	Draft(const Model &model, std::string claimed);

	// guess returns the tokens that follow a text, if the claim begins with it.
	Tokens guess(const std::string &so_far, size_t most) const;

	size_t size() const { return tokens.size(); }

private:
	std::string text;
	Tokens tokens;
	std::map<size_t, size_t> starts; // the token that begins at a byte
};
