// A thread holds a part of a row: 16 neighbouring values.
#define Part float[16]
#define EACH(i) [[unroll]] for (uint i = 0; i < 16; i++)

// load takes the index of the first value, which is a multiple of 4.
Part load(Vectors from, uint first)
{
	Part x;
	EACH(i) x[i] = from.at[first / 4 + i / 4][i % 4];
	return x;
}

Part zeros()
{
	Part x;
	EACH(i) x[i] = 0;
	return x;
}

// All threads of a subgroup must call rotate. It needs a subgroup of at least 8.
Part rotate(Part x, uint group)
{
	EACH(i) x[i] = (i % 4 == 3) != (i >= 12) ? -x[i] : x[i];
	[[unroll]] for (uint distance = 1; distance < 16; distance *= 2)
		EACH(i) if ((i & distance) == 0) {
			float sum = add(x[i], x[i + distance]);
			x[i + distance] = sub(x[i], x[i + distance]);
			x[i] = sum;
		}
	for (uint distance = 1; distance < group / 16; distance *= 2)
		EACH(i) x[i] = add(subgroupShuffleXor(x[i], distance), (gl_SubgroupInvocationID & distance) == 0 ? x[i] : -x[i]);
	return x;
}

// largest returns the bits of the largest magnitude.
int largest(Part x)
{
	int most = TINY_BITS;
	EACH(i) most = max(most, magnitude(x[i]));
	return most;
}

ivec4 level(Part x, float most)
{
	float factor = mul(reciprocal(most), 127);
	ivec4 words = ivec4(0);
	EACH(i) words[i / 4] |= (nearest(mul(x[i], factor)) & 255) << 8 * (i % 4);
	return words;
}

void level_finely(Part x, float most, out ivec4 high, out ivec4 low)
{
	float factor = mul(reciprocal(most), 127 * 128);
	high = low = ivec4(0);
	EACH(i) {
		int fine = nearest(mul(x[i], factor));
		int rounded = fine + 64 >> 7;
		high[i / 4] |= (rounded & 255) << 8 * (i % 4);
		low[i / 4] |= (fine - 128 * rounded & 255) << 8 * (i % 4);
	}
}

float step_of(float most) { return mul(most, 1.0 / 127); }
