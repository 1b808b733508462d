// Reductions over a work group of at most 512 threads. All its threads must call them.
shared ivec2 partial[64];

int all_max(int mine)
{
	int most = subgroupMax(mine);
	barrier();
	if (subgroupElect())
		partial[gl_SubgroupID].x = most;
	barrier();
	for (uint i = gl_SubgroupInvocationID; i < gl_NumSubgroups; i += gl_SubgroupSize)
		most = max(most, partial[i].x);
	return subgroupMax(most);
}

// The sum must stay within 2^50.
int64_t all_add(int64_t mine)
{
	ivec2 halves = subgroupAdd(ivec2(int(mine >> 20), int(mine) & 0xfffff));
	barrier();
	if (subgroupElect())
		partial[gl_SubgroupID] = halves;
	barrier();
	halves = ivec2(0);
	for (uint i = gl_SubgroupInvocationID; i < gl_NumSubgroups; i += gl_SubgroupSize)
		halves += partial[i];
	halves = subgroupAdd(halves);
	return (int64_t(halves.x) << 20) + halves.y;
}
