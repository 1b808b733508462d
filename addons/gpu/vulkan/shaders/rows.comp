#version 460
#extension GL_GOOGLE_include_directive : require
// The operations from Copy to Turn, and the rounding of weights. A work group computes a row, or one head of it.
#include "common.glsl"
#include "parts.glsl"
#include "formats.glsl"
#include "reduce.glsl"

const uint LOAD = 2, COPY = 5, PICK = 6, ADD = 7, MULTIPLY = 8, NORMALIZE = 9, ACTIVATE = 10, TURN = 11;
layout(constant_id = 1) const uint PARTS = 1; // of a thread
layout(constant_id = 2) const uint CODE = COPY;
layout(constant_id = 3) const uint FORMAT = F32;
layout(constant_id = 4) const bool ROUNDS = false;
layout(push_constant) uniform Arguments {
	Vectors result; Floats steps; Vectors a; Vectors b; Vectors c; Words indexes;
	layout(offset = 64) uint first_row; uint width, a_bytes, group, b_width, b_stride, first, mode;
	float epsilon, per_value, linear, cubic;
};

Part x[PARTS];
#define EACH_PART(p) [[unroll]] for (uint p = 0; p < PARTS; p++)
#define COLUMN(p) (16 * (THREAD + p * gl_WorkGroupSize.x))

Part swapped(uint start, uint column, Part own)
{
	Part other;
	if (mode == 1) {
		EACH(i) other[i] = own[i ^ 1];
		return other;
	}
	EACH(i) {
		uint at = column + i / 4 * 4;
		other[i] = a.at[(start + (at / mode % 2 == 0 ? at + mode : at - mode)) / 4][i % 4];
	}
	return other;
}

// compute does all that needs no other part of the row.
Part compute(uint row, uint column)
{
	if (CODE == LOAD || CODE == PICK)
		return decode(FORMAT, Words(a), (CODE == PICK ? indexes.at[row] : first + row) * a_bytes, column / 16);
	uint start = row * (a_bytes / 4) + gl_WorkGroupID.x * width;
	Part y = load(a, start + column + (CODE == COPY ? first : 0));
	if (CODE == ACTIVATE)
		EACH(i) y[i] = mul(y[i], reciprocal(add(1, power(mul(y[i], add(linear, mul(cubic, mul(y[i], y[i]))))))));
	if (CODE == TURN) {
		uint at = row * b_stride + column % b_width;
		Part cosines = load(b, at), sines = load(c, at), other = swapped(start, column, y);
		EACH(i) y[i] = add(mul(y[i], cosines[i]), mul(other[i], sines[i]));
	}
	if (CODE == ADD || CODE == MULTIPLY || CODE == ACTIVATE && b_width > 0) {
		Part other = load(b, row * b_stride + column);
		EACH(i) y[i] = CODE == ADD ? add(y[i], other[i]) : mul(y[i], other[i]);
	}
	return y;
}

float row_largest()
{
	int most = 0;
	EACH_PART(p) most = max(most, largest(x[p]));
	return intBitsToFloat(all_max(most));
}

float mean(bool of_squares)
{
	int bits = TINY_BITS;
	EACH_PART(p) EACH(i) bits = max(bits, magnitude(of_squares ? mul(x[p][i], x[p][i]) : x[p][i]));
	float most = intBitsToFloat(all_max(bits));
	float factor = mul(reciprocal(most), TWO_30);
	int64_t total = 0;
	EACH_PART(p) EACH(i) total += int(mul(of_squares ? mul(x[p][i], x[p][i]) : x[p][i], factor));
	return mul(mul(to_float(all_add(total)), mul(most, 1 / TWO_30)), per_value);
}

void normalize_row()
{
	if (mode != 0) {
		float middle = mean(false);
		EACH_PART(p) if (COLUMN(p) < width) EACH(i) x[p][i] = sub(x[p][i], middle);
	}
	float factor = inverse_root(add(mean(true), epsilon));
	EACH_PART(p) {
		EACH(i) x[p][i] = mul(x[p][i], factor);
		if (b_width > 0 && COLUMN(p) < width) {
			Part gains = load(b, COLUMN(p));
			EACH(i) x[p][i] = mul(x[p][i], gains[i]);
		}
	}
}

void main()
{
	uint row = first_row + gl_WorkGroupID.y;
	uint start = (row * gl_NumWorkGroups.x + gl_WorkGroupID.x) * width;
	EACH_PART(p) x[p] = COLUMN(p) < width ? compute(row, COLUMN(p)) : zeros();
	if (CODE == NORMALIZE)
		normalize_row();
	if (CODE != LOAD) // decoded values are within the limits
		EACH_PART(p) EACH(i) x[p][i] = limit(x[p][i]);
	if (!ROUNDS) {
		EACH_PART(p) if (COLUMN(p) < width)
			[[unroll]] for (uint i = 0; i < 16; i += 4)
				result.at[(start + COLUMN(p) + i) / 4] = vec4(x[p][i], x[p][i + 1], x[p][i + 2], x[p][i + 3]);
		return;
	}
	EACH_PART(p) x[p] = rotate(x[p], group);
	float most = row_largest();
	EACH_PART(p) if (COLUMN(p) < width)
		Quads(result).at[(start + COLUMN(p)) / 16] = level(x[p], most);
	if (THREAD == 0)
		steps.at[row] = step_of(most);
}
