#version 460
#extension GL_GOOGLE_include_directive : require
// Store. A work group rounds one head of a row: its first 16 threads the key, and the next 16 the value.
#include "common.glsl"
#include "cache.glsl"
#include "parts.glsl"
#include "reduce.glsl"

layout(push_constant) uniform Arguments {
	Quads keys; Bytes values; Floats steps; Vectors new_keys; Vectors new_values; Words places;
	layout(offset = 64) uint first_row; uint cells, group;
};

void main()
{
	uint head = gl_WorkGroupID.x, row = first_row + gl_WorkGroupID.y, part = THREAD % 16;
	uint cell = head * cells + places.at[row], first = (row * gl_NumWorkGroups.x + head) * SIZE + 16 * part;
	bool has_key = THREAD < 16 && part < PARTS, has_value = THREAD / 16 == 1 && part < PARTS;
	Part key = rotate(has_key ? load(new_keys, first) : zeros(), group);
	Part value = has_value ? load(new_values, first) : zeros();
	float key_most = intBitsToFloat(all_max(largest(key)));
	float value_most = intBitsToFloat(all_max(largest(value)));
	if (has_key) {
		ivec4 high, low;
		level_finely(key, key_most, high, low);
		keys.at[key_quad(cell, part)] = high;
		keys.at[key_quad(cell, PARTS + part)] = low;
	}
	if (has_value) {
		ivec4 words = level(value, value_most);
		EACH(i) values.at[16 * value_quad(cell, 16 * part + i) + cell % 16] = int8_t(words[i / 4] >> 8 * (i % 4));
	}
	if (THREAD == 0) {
		steps.at[2 * cell] = step_of(key_most);
		steps.at[2 * cell + 1] = step_of(value_most);
	}
}
