// A block of package gpu: C = A·B for int8, C += A·B for floats. kernels.sh makes matmul.ptx of it, without NVIDIA's
// headers. Tests also compile it for the processor, where testdata/libcuda.cpp defines the macros below.
//
// A block of threads computes a tile of C. It walks along k, and keeps DEPTH columns of A and rows of B in shared
// memory. Each sum stays in one thread and takes its terms in rising order.

#ifdef __CUDA__
#define KERNEL extern "C" __attribute__((global))
#define DEVICE static inline __attribute__((device, always_inline))
#define SHARED __attribute__((shared))
#define THREAD(axis) __nvvm_read_ptx_sreg_tid_##axis()
#define BLOCK(axis) __nvvm_read_ptx_sreg_ctaid_##axis()
#endif

constexpr unsigned TILE = 64, DEPTH = 16;
constexpr unsigned WIDTH = 16, HEIGHT = 8;                       // threads; cuda.go knows them, too
constexpr unsigned ROWS = TILE / HEIGHT, COLUMNS = TILE / WIDTH; // sums of a thread

// C is written as bits, since a compiler may take any NaN for any other.
DEVICE int after(int sum) { return sum; }

DEVICE unsigned after(float sum)
{
	auto bits = __builtin_bit_cast(unsigned, sum);
	return (bits & 0x7fffffffU) > 0x7f800000U ? 0x7fc00000U : bits;
}

DEVICE unsigned long long after(double sum)
{
	auto bits = __builtin_bit_cast(unsigned long long, sum);
	return (bits & 0x7fffffffffffffffULL) > 0x7ff0000000000000ULL ? 0x7ff8000000000000ULL : bits;
}

template <typename Number, typename Factor, typename Bits>
DEVICE void multiply(const Factor *a, const Factor *b, Bits *c, unsigned n, unsigned k)
{
	static SHARED Number stripA[TILE][DEPTH], stripB[DEPTH][TILE];
	const unsigned top = BLOCK(y) * TILE, left = BLOCK(x) * TILE, x = THREAD(x), y = THREAD(y);
	c += (top + y) * n + left + x;

	Number sums[ROWS][COLUMNS];
#pragma unroll
	for (unsigned i = 0; i < ROWS; i++)
		for (unsigned j = 0; j < COLUMNS; j++)
			sums[i][j] = sizeof(Factor) == 1 ? 0 : __builtin_bit_cast(Number, c[i * HEIGHT * n + j * WIDTH]);

	for (unsigned first = 0; first < k; first += DEPTH) {
#pragma nounroll
		for (unsigned at = y * WIDTH + x; at < TILE * DEPTH; at += WIDTH * HEIGHT) {
			stripA[at / DEPTH][at % DEPTH] = Number(a[(top + at / DEPTH) * k + first + at % DEPTH]);
			stripB[at / TILE][at % TILE] = Number(b[(first + at / TILE) * n + left + at % TILE]);
		}
		__syncthreads();
#pragma nounroll
		for (unsigned l = 0; l < DEPTH; l++)
#pragma unroll
			for (unsigned i = 0; i < ROWS; i++)
				for (unsigned j = 0; j < COLUMNS; j++)
					sums[i][j] = sums[i][j] + stripA[y + i * HEIGHT][l] * stripB[l][x + j * WIDTH];
		__syncthreads();
	}

#pragma unroll
	for (unsigned i = 0; i < ROWS; i++)
		for (unsigned j = 0; j < COLUMNS; j++)
			c[i * HEIGHT * n + j * WIDTH] = after(sums[i][j]);
}

KERNEL void matmul_i8(const signed char *a, const signed char *b, int *c, unsigned n, unsigned k)
{
	multiply<int>(a, b, c, n, k);
}

KERNEL void matmul_f32(const float *a, const float *b, unsigned *c, unsigned n, unsigned k)
{
	multiply<float>(a, b, c, n, k);
}

KERNEL void matmul_f64(const double *a, const double *b, unsigned long long *c, unsigned n, unsigned k)
{
	multiply<double>(a, b, c, n, k);
}
