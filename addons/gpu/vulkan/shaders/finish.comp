#version 460
#extension GL_GOOGLE_include_directive : require
// Adds the planes of a product, which it finds in place of A.
#include "common.glsl"
#include "product.glsl"

void main()
{
	uint row = gl_WorkGroupID.y, column = gl_GlobalInvocationID.x;
	if (column >= columns)
		return;
	uint sum = 0;
	for (uint plane = 0; plane < planes; plane++)
		sum += Words(a).at[(plane * rows + row) * columns + column];
	scale(row, column, int(sum));
}
