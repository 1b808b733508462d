// The arithmetic of internal/tensor, under the same names. "precise" forbids fusing and reordering.
#extension GL_EXT_buffer_reference2 : require
#extension GL_EXT_control_flow_attributes : require
#extension GL_EXT_integer_dot_product : require
#extension GL_EXT_shader_8bit_storage : require
#extension GL_EXT_shader_explicit_arithmetic_types_int8 : require
#extension GL_EXT_shader_explicit_arithmetic_types_int64 : require
#extension GL_EXT_spirv_intrinsics : require
#extension GL_KHR_shader_subgroup_arithmetic : require
#extension GL_KHR_shader_subgroup_shuffle : require

spirv_execution_mode(capabilities = [4467], 4462, 32); // RoundingModeRTE

layout(local_size_x_id = 0) in;

layout(buffer_reference, buffer_reference_align = 16) buffer Quads { ivec4 at[]; };
layout(buffer_reference, buffer_reference_align = 16) buffer Vectors { vec4 at[]; };
layout(buffer_reference, buffer_reference_align = 4) buffer Words { uint at[]; };
layout(buffer_reference, buffer_reference_align = 4) buffer Floats { float at[]; };
layout(buffer_reference, buffer_reference_align = 1) buffer Bytes { int8_t at[]; };

// Neighbouring threads must be neighbours in a subgroup, which gl_LocalInvocationID does not promise.
#define THREAD (gl_SubgroupID * gl_SubgroupSize + gl_SubgroupInvocationID)

const int TINY_BITS = (127 - 32) << 23, HUGE_BITS = (127 + 32) << 23, SIGN_BIT = 1 << 31;
const float TWO_24 = 16777216.0, TWO_30 = 1073741824.0, LOG2E = 1.4426950408889634;

float mul(float a, float b) { precise float r = a * b; return r; }
float add(float a, float b) { precise float r = a + b; return r; }
float sub(float a, float b) { precise float r = a - b; return r; }
int nearest(float x) { return int(roundEven(x)); }
int magnitude(float x) { return floatBitsToInt(x) & ~SIGN_BIT; }
float to_float(int64_t x) { return add(mul(float(int(x >> 24)), TWO_24), float(int(x) & 0xffffff)); }

int dot16(ivec4 a, ivec4 b)
{
	return dotPacked4x8EXT(a.x, b.x) + dotPacked4x8EXT(a.y, b.y) + dotPacked4x8EXT(a.z, b.z) + dotPacked4x8EXT(a.w, b.w);
}

// ordered maps the bits of floats to integers in the same order, and back.
int ordered(int bits) { return bits ^ (bits >> 31 & ~SIGN_BIT); }

float limit_bits(int bits)
{
	int size = bits & ~SIGN_BIT;
	return intBitsToFloat(size < TINY_BITS ? 0 : bits & SIGN_BIT | min(size, HUGE_BITS));
}

float limit(float x) { return limit_bits(floatBitsToInt(x)); }

float reciprocal(float x)
{
	float y = intBitsToFloat(0x7ef311c7 - floatBitsToInt(x));
	[[unroll]] for (int i = 0; i < 3; i++)
		y = mul(y, sub(2, mul(x, y)));
	return y;
}

float inverse_root(float x)
{
	float y = intBitsToFloat(0x5f375a86 - (floatBitsToInt(x) >> 1));
	[[unroll]] for (int i = 0; i < 3; i++)
		y = mul(y, sub(1.5, mul(mul(0.5, x), mul(y, y))));
	return y;
}

float power(float x)
{
	float clipped = clamp(x, -40, 40);
	float whole = roundEven(clipped);
	float rest = sub(clipped, whole);
	float series = add(mul(0.0013333558, rest), 0.0096181291);
	series = add(mul(series, rest), 0.0555041087);
	series = add(mul(series, rest), 0.2402265070);
	series = add(mul(series, rest), 0.6931471806);
	series = add(mul(series, rest), 1);
	return x < -40 ? 0 : intBitsToFloat(floatBitsToInt(series) + (int(whole) << 23));
}
