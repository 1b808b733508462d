#version 450
// A block of package gpu: C = A·B for int8, C += A·B for floats. kernels.sh sets BITS to 8, 32 or 64.
//
// A work group computes a tile of C. It walks along k, and keeps DEPTH columns of A and rows of B in shared memory.
// Each sum stays in one invocation and takes its terms in rising order.
#extension GL_EXT_control_flow_attributes : require
#extension GL_EXT_spirv_intrinsics : require

const uint TILE = 64, DEPTH = 16;
const uint WIDTH = 16, HEIGHT = 8; // invocations: every device has 128
const uint ROWS = TILE / HEIGHT, COLUMNS = TILE / WIDTH; // sums of an invocation

layout(local_size_x = WIDTH, local_size_y = HEIGHT) in;
layout(push_constant) uniform Shape { uint n, k; };

// C is written as bits, since a compiler may take any NaN for any other.
#if BITS == 8
#define Number int
#define Bits int
#define ELEMENT(words, i) bitfieldExtract(words[(i) / 4], int((i) % 4 * 8), 8)
int before(int bits) { return 0; }
int after(int sum) { return sum; }
#else
spirv_execution_mode(capabilities = [4464], 4459, BITS); // DenormPreserve
spirv_execution_mode(capabilities = [4466], 4461, BITS); // SignedZeroInfNanPreserve
spirv_execution_mode(capabilities = [4467], 4462, BITS); // RoundingModeRTE
#define ELEMENT(numbers, i) numbers[i]
#endif

#if BITS == 32
#define Number float
#define Bits uint
float before(uint bits) { return uintBitsToFloat(bits); }
uint after(float sum)
{
	uint bits = floatBitsToUint(sum);
	return (bits & 0x7fffffffu) > 0x7f800000u ? 0x7fc00000u : bits;
}
#elif BITS == 64
#define Number double
#define Bits uvec2
double before(uvec2 bits) { return packDouble2x32(bits); }
uvec2 after(double sum)
{
	uvec2 bits = unpackDouble2x32(sum);
	return (bits.y & 0x7fffffffu | min(bits.x, 1u)) > 0x7ff00000u ? uvec2(0, 0x7ff80000u) : bits;
}
#endif

layout(std430, binding = 0) readonly buffer A { Number a[]; };
layout(std430, binding = 1) readonly buffer B { Number b[]; };
layout(std430, binding = 2) buffer C { Bits c[]; };

shared Number stripA[TILE][DEPTH], stripB[DEPTH][TILE];

void main()
{
	uint top = gl_WorkGroupID.y * TILE, left = gl_WorkGroupID.x * TILE;
	uint x = gl_LocalInvocationID.x, y = gl_LocalInvocationID.y;

	precise Number sums[ROWS][COLUMNS]; // precise forbids fusing: NoContraction
	[[unroll]] for (uint i = 0; i < ROWS; i++)
		[[unroll]] for (uint j = 0; j < COLUMNS; j++)
			sums[i][j] = before(c[(top + y + i * HEIGHT) * n + left + x + j * WIDTH]);

	for (uint first = 0; first < k; first += DEPTH) {
		[[unroll]] for (uint turn = 0; turn < TILE * DEPTH; turn += WIDTH * HEIGHT) {
			uint at = turn + gl_LocalInvocationIndex;
			stripA[at / DEPTH][at % DEPTH] = ELEMENT(a, (top + at / DEPTH) * k + first + at % DEPTH);
			stripB[at / TILE][at % TILE] = ELEMENT(b, (first + at / TILE) * n + left + at % TILE);
		}
		barrier();
		for (uint l = 0; l < DEPTH; l++) {
			Number row[COLUMNS];
			[[unroll]] for (uint j = 0; j < COLUMNS; j++)
				row[j] = stripB[l][x + j * WIDTH];
			[[unroll]] for (uint i = 0; i < ROWS; i++) {
				Number factor = stripA[y + i * HEIGHT][l];
				[[unroll]] for (uint j = 0; j < COLUMNS; j++)
					sums[i][j] = sums[i][j] + factor * row[j];
			}
		}
		barrier();
	}

	[[unroll]] for (uint i = 0; i < ROWS; i++)
		[[unroll]] for (uint j = 0; j < COLUMNS; j++)
			c[(top + y + i * HEIGHT) * n + left + x + j * WIDTH] = after(sums[i][j]);
}
