// Operations on tensors that live outside of a program's memory, with the same bits on every CPU and graphics card.
// docs/reference/tensors.md describes them.
#ifndef SHEAF_TENSORS_H
#define SHEAF_TENSORS_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum sheaf_code {
	SHEAF_CREATE = 1, SHEAF_LOAD, SHEAF_WRITE, SHEAF_READ,
	SHEAF_COPY, SHEAF_PICK, SHEAF_ADD, SHEAF_MULTIPLY, SHEAF_NORMALIZE, SHEAF_ACTIVATE, SHEAF_TURN,
	SHEAF_PRODUCT, SHEAF_STORE, SHEAF_ATTEND, SHEAF_CHOOSE,
};

enum sheaf_kind { SHEAF_FLOATS = 1, SHEAF_LEVELS, SHEAF_CACHE, SHEAF_WEIGHTS, SHEAF_TABLE };

enum sheaf_mode { SHEAF_CENTERED = 1, SHEAF_SILU = 0, SHEAF_GELU = 1 };

enum {
	SHEAF_MAX_OPS = 1 << 13,
	SHEAF_MAX_DATA = 1 << 24, // bytes of a list's data, and of its reply
	SHEAF_MAX_ROWS = 1 << 12,
	SHEAF_MAX_WIDTH = 1 << 15,
	SHEAF_MAX_HEAD = 256,
	SHEAF_BLOCK = 64,
	SHEAF_WHOLE = 1 << 24,
};

struct sheaf_op {
	uint32_t code, out, a, b, c, rows;
	uint32_t kind, format;
	uint32_t file; // the descriptor of an open input
	uint32_t width, head, first, mode;
	float number;
	uint64_t offset; // in bytes for a file, and in words for the data
};

struct sheaf_span {
	uint32_t first, end;
};

struct sheaf_rule {
	float sharpness;
	uint32_t top_k, top_p, min_p, random, token;
};

// sheaf_tensors runs a list. reply_bytes must be what its operations read. An invalid list stops the program.
__attribute__((import_module("sheaf"), import_name("tensors_v1"))) int
sheaf_tensors(const struct sheaf_op *ops, size_t count, const void *data, size_t data_bytes, void *reply, size_t reply_bytes);

// sheaf_digest gives the SHA-256 digest of an open input without reading it. It fails if Sheaf does not know the digest.
__attribute__((import_module("sheaf"), import_name("digest"))) int sheaf_digest(int file, uint8_t digest[32]);

#ifdef __cplusplus
}
#endif

#endif
