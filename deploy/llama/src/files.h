// The GGUF files of a model, and where their tensors are.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "ggml.h"

struct Stored {
	int file; // an open descriptor
	uint64_t offset;
};

struct Files {
	// The paths are those of one file, or of all its parts in order. The constructor reads only their headers.
	explicit Files(const std::vector<std::string> &paths);

	// digest returns the SHA-256 digest of a single file, or that of the parts' digests, one in each line.
	std::string digest() const;

	std::vector<float> floats(const ggml_tensor *tensor) const;

	std::vector<std::string> paths;
	std::vector<int> descriptors;
	std::map<std::string, Stored> tensors;
	std::string architecture;
	uint64_t bytes = 0;
	bool quantized = false;
};

extern const char *const unloadable; // the message for a file that upstream refuses
