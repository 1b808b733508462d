#pragma once

#include "request.h"

// compute finishes the sequences of some requests, many at a time. None of them affects another's result.
void compute(Model &model, std::vector<Request> &requests);

// expected_length trusts a modest max_tokens. Otherwise it triples an answer's room each time that it starts again.
size_t expected_length(const Sequence &s);
