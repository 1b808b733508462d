#pragma once

#include "request.h"

// compute finishes the sequences of some requests, many at a time. None of them affects another's result.
void compute(Model &model, std::vector<Request> &requests);
