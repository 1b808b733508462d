// A model's layers as Sheaf's tensor operations, for batches of any size.
#pragma once

#include <stdexcept>

#include "files.h"
#include "network.h"

// Rows says how many rows a tensor has, or an operation computes.
enum class Rows { fixed, tokens, outputs, cells };

// Angles is one kind of rotary positions, for which upstream computes the tables.
struct Angles {
	std::vector<int32_t> parameters; // those of ggml's operation
	std::vector<float> factors;
	uint32_t head = 0, distance = 0; // between the values of a pair

	// tables returns the factors B and C of Turn for some positions.
	std::pair<std::vector<float>, std::vector<float>> tables(size_t first, size_t count) const;

	uint32_t cosines = 0, sines = 0; // the tensors that hold them
};

struct Program {
	struct Tensor {
		sheaf_kind kind = SHEAF_FLOATS;
		Rows rows = Rows::fixed;
		uint32_t width = 0, fixed_rows = 1, head = 0;
		ggml_type format = GGML_TYPE_F32;
		std::optional<Stored> stored = std::nullopt; // of weights and tables
	};

	// Data names the numbers of a batch that an operation refers to.
	enum class Data { none, tokens, positions, outputs, cells, spans, windows };

	// The tensors of a step are indexes into tensors.
	struct Step {
		sheaf_op op;
		Rows rows;
		Data data;
	};

	// Constant is a tensor of one row, which is a row of a table, or else a number repeated.
	struct Constant {
		uint32_t tensor, table, row;
		float number;
	};

	std::vector<Tensor> tensors{1}; // the first stands for none
	std::vector<Constant> constants;
	std::vector<Angles> angles;
	std::vector<Step> steps;
	uint32_t result = 0; // the logits or the unpooled embeddings

	bool embeds = false, causal = true;
	enum llama_pooling_type pooling = LLAMA_POOLING_TYPE_NONE;
	size_t longest = 0;           // the positions that it has tables for
	size_t before = 0, after = 0; // how far a token sees in the layers that have a window
};

// Uncovered says why a model cannot be turned into a Program.
struct Uncovered : std::runtime_error {
	using std::runtime_error::runtime_error;
};

// check_coverage throws Uncovered if the files' headers already rule the model out.
void check_coverage(const Files &files);

// translate has upstream build the graph of a model, which needs no weights, and turns it into a program.
Program translate(llama_model *model, const Files &files, bool embeds);

// share_tensors drops the steps that the result does not need, and lets values whose lives do not overlap use one tensor.
void share_tensors(Program &program);

// Needs is what a task needs to run a program, in bytes and in units of work.
struct Needs {
	uint64_t usual_memory, least_memory;
	uint64_t load_work, token_work, most_token_work;
};

Needs needs_of(const Program &program, uint64_t stored_bytes);

// on_tensors runs a program in so much memory. It loads nothing before the first batch.
std::unique_ptr<Network> on_tensors(Program program, uint64_t memory);
