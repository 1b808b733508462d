#include "draft.h"

#include <algorithm>

// Bytes are counted from the end, because some tokenizers put a space before the text.
Draft::Draft(const Model &model, std::string claimed) : text(std::move(claimed)), tokens(model.tokenize(text, false))
{
	size_t rest = 0;
	for (size_t i = tokens.size(); i-- > 0;) {
		rest += model.piece(tokens[i], true).size();
		if (rest <= text.size())
			starts[text.size() - rest] = i;
	}
}

Tokens Draft::guess(const std::string &so_far, size_t most) const
{
	auto start = starts.find(so_far.size());
	if (start == starts.end() || text.compare(0, so_far.size(), so_far) != 0)
		return {};
	const llama_token *first = &tokens[start->second];
	return {first, first + std::min(most, tokens.size() - start->second)};
}
