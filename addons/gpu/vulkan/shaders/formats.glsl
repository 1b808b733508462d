// Decodes the formats of internal/tensor/formats.go. Offsets count bytes; those of numbers and runs of bytes are even.
const uint F32 = 0, F16 = 1, Q4_0 = 2, Q5_0 = 6, Q8_0 = 8, Q4_K = 12, Q5_K = 13, Q6_K = 14;

uint byte_at(Words file, uint at) { return file.at[at / 4] >> at % 4 * 8 & 255; }
uint short_at(Words file, uint at) { return file.at[at / 4] >> at % 4 * 8 & 65535; }

// sixteen may read four bytes more.
uvec4 sixteen(Words file, uint at)
{
	uint first = at / 4;
	uvec4 words = uvec4(file.at[first], file.at[first + 1], file.at[first + 2], file.at[first + 3]);
	return at % 4 == 0 ? words : words >> 16 | uvec4(words.yzw, file.at[first + 4]) << 16;
}

int byte_of(uvec4 words, uint i) { return int(words[i / 4] >> i % 4 * 8 & 255); }

float half_at(Words file, uint at)
{
	uint bits = short_at(file, at);
	uint exponent = bits >> 10 & 31;
	float unit = uintBitsToFloat(bits >> 15 << 31 | max(exponent, 1) + 127 - 25 << 23);
	return mul(float(bits & 1023 | (exponent > 0 ? 1024 : 0)), unit);
}

Part scaled(uvec4 levels, int middle, float step, float least)
{
	Part x;
	EACH(i) x[i] = sub(mul(float(byte_of(levels, i) - middle), step), least);
	return x;
}

Part decode_small(uint format, Words file, uint block, uint side)
{
	float step = half_at(file, block);
	if (format == Q8_0)
		return scaled(sixteen(file, block + 2 + 16 * side) ^ 0x80808080u, 128, step, 0);
	if (format == Q4_0)
		return scaled(sixteen(file, block + 2) >> 4 * side & 0x0f0f0f0f, 8, step, 0);
	uvec4 levels = sixteen(file, block + 6) >> 4 * side & 0x0f0f0f0f;
	uint fifth = short_at(file, block + 2 + 2 * side);
	EACH(i) levels[i / 4] |= (fifth >> i & 1) << i % 4 * 8 + 4;
	return scaled(levels, 16, step, 0);
}

// The blocks of these two formats are aligned to 16 bytes.
Part decode_k(uint format, Words file, uint block, uint sixteenth)
{
	Quads quads = Quads(file);
	uint part = sixteenth / 2, first = block / 16 + sixteenth % 2;
	uint scale = byte_at(file, block + 4 + part % 4), offset = byte_at(file, block + 8 + part % 4), more = byte_at(file, block + 12 + part % 4);
	scale = part < 4 ? scale & 63 : more & 15 | scale >> 6 << 4;
	offset = part < 4 ? offset & 63 : more >> 4 | offset >> 6 << 4;
	uvec4 levels = uvec4(quads.at[first + (format == Q5_K ? 3 : 1) + part / 2 * 2]) >> part % 2 * 4 & 0x0f0f0f0f;
	if (format == Q5_K)
		levels |= (uvec4(quads.at[first + 1]) >> part & 0x01010101) << 4;
	return scaled(levels, 0, mul(half_at(file, block), float(scale)), mul(half_at(file, block + 2), float(offset)));
}

Part decode_q6k(Words file, uint block, uint part)
{
	uint side = part / 8, quarter = part / 2 % 4, first = part % 2 * 16;
	uvec4 low = sixteen(file, block + 64 * side + quarter % 2 * 32 + first) >> quarter / 2 * 4 & 0x0f0f0f0f;
	uvec4 high = sixteen(file, block + 128 + 32 * side + first) >> 2 * quarter & 0x03030303;
	int scale = int(byte_at(file, block + 192 + part) ^ 128) - 128;
	return scaled(low | high << 4, 32, mul(half_at(file, block + 208), float(scale)), 0);
}

// decode returns a part of the row that starts at an offset.
Part decode(uint format, Words file, uint row, uint part)
{
	Part x;
	switch (format) {
	case F32:
		EACH(i) x[i] = limit_bits(int(file.at[row / 4 + 16 * part + i]));
		return x;
	case F16:
		EACH(i) x[i] = half_at(file, row + 32 * part + 2 * i);
		return x;
	case Q4_K:
	case Q5_K:
		return decode_k(format, file, row + part / 16 * (format == Q4_K ? 144 : 176), part % 16);
	case Q6_K:
		return decode_q6k(file, row + part / 16 * 210, part % 16);
	}
	return decode_small(format, file, row + part / 2 * (format == Q8_0 ? 34 : format == Q4_0 ? 18 : 22), part % 2);
}
