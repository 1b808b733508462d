// The operations of ggml that run on Sheaf's matrix products. Each returns false if it leaves a node to ggml's own code.
//
// A token's results never depend on the other tokens of a batch: Sheaf sums in a fixed order, masked terms add exactly
// zero, and each token is rounded with a scale of its own.
#pragma once

#include <vector>

#include "ggml.h"

bool multiply(ggml_tensor *node);
bool get_rows(ggml_tensor *node);
bool attend(ggml_tensor *node);

// multiply_superblocks is the part of multiply for Q4_K and Q6_K. It computes one matrix of the node.
void multiply_superblocks(const ggml_tensor *node, size_t i2, size_t i3);

// is_rotated reports whether multiply has changed the layout of some weights, so that only it and get_rows can read them.
bool is_rotated(const ggml_tensor *weights);

// row returns the start of a tensor's row.
template <typename T> T *row(const ggml_tensor *t, size_t i1, size_t i2 = 0, size_t i3 = 0)
{
	return reinterpret_cast<T *>(static_cast<char *>(t->data) + i1 * t->nb[1] + i2 * t->nb[2] + i3 * t->nb[3]);
}

// room returns at least n elements of a buffer that is kept between calls. Their values are arbitrary.
template <typename T> T *room(std::vector<T> &buffer, size_t n)
{
	if (buffer.size() < n)
		buffer.resize(n);
	return buffer.data();
}
