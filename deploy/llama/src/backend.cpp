// Connects ggml to the sandbox. This replaces two of upstream's files: ggml-backend-reg.cpp, which loads backends from shared
// libraries, and ggml-cpu/traits.cpp, through which accelerators take over the CPU's operations.

#include <cstring>

#include "ggml-cpu.h"
#include "operations.h"
#include "traits.h"
#include "vector.h"

size_t ggml_backend_reg_count() { return 1; }
size_t ggml_backend_dev_count() { return 1; }
ggml_backend_reg_t ggml_backend_reg_get(size_t /*index*/) { return ggml_backend_cpu_reg(); }
ggml_backend_dev_t ggml_backend_dev_get(size_t /*index*/) { return ggml_backend_reg_dev_get(ggml_backend_cpu_reg(), 0); }
ggml_backend_reg_t ggml_backend_reg_by_name(const char *name) { return std::strcmp(name, "CPU") == 0 ? ggml_backend_cpu_reg() : nullptr; }
ggml_backend_dev_t ggml_backend_dev_by_type(enum ggml_backend_dev_type type) { return type == GGML_BACKEND_DEVICE_TYPE_CPU ? ggml_backend_dev_get(0) : nullptr; }
void ggml_backend_load_all() {}

ggml_backend_t ggml_backend_init_by_type(enum ggml_backend_dev_type type, const char *params)
{
	return ggml_backend_dev_init(ggml_backend_dev_by_type(type), params);
}

namespace {

floats silu(floats x) { return x / (exponential(-x) + 1); }
floats gelu(floats x) { return x / (exponential((x * x * -0.0713548163F - 1.5957691216F) * x) + 1); } // the tanh form, as upstream's

// activate is here because ggml has no vector exponential for WebAssembly. A gated node has a second source to multiply by.
template <floats (*function)(floats)> bool activate(ggml_tensor *node)
{
	const ggml_tensor *in = node->src[0], *factors = node->src[1];
	size_t n = node->ne[0];
	if (!ggml_are_same_shape(in, node) || !ggml_is_contiguous_1(in) || !ggml_is_contiguous_1(node) || node->type != GGML_TYPE_F32 || n % lanes != 0)
		return false;
	for (int64_t t = 0; t < ggml_nrows(node); t++) {
		const float *x = row<float>(in, t), *y = factors != nullptr ? row<float>(factors, t) : nullptr;
		float *out = row<float>(node, t);
		for (size_t i = 0; i < n; i += lanes)
			store(out + i, y != nullptr ? function(load(x + i)) * load(y + i) : function(load(x + i)));
	}
	return true;
}

floats sum(floats a, floats b) { return a + b; }
floats product(floats a, floats b) { return a * b; }

// combine is here because the compiler does not vectorize ggml's loops. The second source may be a single row.
template <floats (*function)(floats, floats)> bool combine(ggml_tensor *node)
{
	const ggml_tensor *a = node->src[0], *b = node->src[1];
	auto is_plain = [](const ggml_tensor *t) { return t->type == GGML_TYPE_F32 && ggml_is_contiguous(t); };
	size_t n = node->ne[0], rows = ggml_nrows(node);
	bool repeats = ggml_nrows(b) == 1 && b->ne[0] == a->ne[0];
	if (!is_plain(a) || !is_plain(b) || !is_plain(node) || n % lanes != 0 || (!repeats && !ggml_are_same_shape(a, b)))
		return false;
	for (size_t t = 0; t < rows; t++) {
		const float *x = row<float>(a, 0) + t * n, *y = row<float>(b, 0) + (repeats ? 0 : t * n);
		float *out = row<float>(node, 0) + t * n;
#pragma clang loop unroll_count(4)
		for (size_t i = 0; i < n; i += lanes)
			store(out + i, function(load(x + i), load(y + i)));
	}
	return true;
}

bool compute(ggml_tensor *node)
{
	switch (node->op) {
	case GGML_OP_MUL_MAT:
		return multiply(node);
	case GGML_OP_ADD:
		return combine<sum>(node);
	case GGML_OP_MUL:
		return combine<product>(node);
	case GGML_OP_GET_ROWS:
		return get_rows(node);
	case GGML_OP_FLASH_ATTN_EXT:
		return attend(node);
	case GGML_OP_GLU:
		return ggml_get_glu_op(node) == GGML_GLU_OP_SWIGLU ? activate<silu>(node) : ggml_get_glu_op(node) == GGML_GLU_OP_GEGLU && activate<gelu>(node);
	case GGML_OP_UNARY:
		return ggml_get_unary_op(node) == GGML_UNARY_OP_GELU && activate<gelu>(node);
	default:
		return false;
	}
}

} // namespace

bool ggml_cpu_extra_compute_forward(ggml_compute_params * /*params*/, ggml_tensor *op)
{
	if (compute(op))
		return true;
	for (const ggml_tensor *source : op->src)
		if (source != nullptr && is_rotated(source))
			GGML_ABORT("this architecture reads %s in a way that is not supported for Q8_0; use a file with other weights", source->name);
	return false;
}

bool ggml_cpu_extra_work_size(int /*n_threads*/, const ggml_tensor * /*op*/, size_t * /*size*/) { return false; }
