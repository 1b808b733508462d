// Some columns of a product. A work group computes a tile of BM by BN sums. If a product has too few tiles to fill the
// card, its terms are divided among planes of sums, which finish.comp adds.
layout(constant_id = 1) const uint BM = 128;
layout(constant_id = 2) const uint BN = 128;
layout(constant_id = 3) const uint BK = 64;
layout(push_constant) uniform Arguments {
	Floats result; Quads a; Floats a_steps; Quads b; Floats b_steps;
	layout(offset = 64) uint rows; uint columns, quads, stride, planes, share; // quads and share count 16 terms each
	float per_group;
};

void scale(uint row, uint column, int sum)
{
	result.at[row * stride + column] = limit(mul(float(sum), mul(mul(a_steps.at[row], per_group), b_steps.at[column])));
}

void put(uint row, uint column, int sum)
{
	if (row >= rows || column >= columns)
		return;
	if (planes == 1)
		scale(row, column, sum);
	else
		Words(result).at[(gl_WorkGroupID.z * rows + row) * columns + column] = sum;
}

// A tile that reaches beyond a factor repeats its last row and its last terms. The terms of A are zero there.
ivec4 from_a(uint row, uint quad) { return quad < quads ? a.at[min(row, rows - 1) * quads + quad] : ivec4(0); }
ivec4 from_b(uint row, uint quad) { return b.at[min(row, columns - 1) * quads + min(quad, quads - 1)]; }
