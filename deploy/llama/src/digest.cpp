// SHA-256, as in FIPS 180-4.

#include "digest.h"

#include <cmath>
#include <cstdio>
#include <cstring>
#include <stdexcept>

namespace {

constexpr size_t block_size = 64;

// fractions returns the first 32 bits behind the point in the roots of the first n primes.
template <size_t n> std::array<uint32_t, n> fractions(double (*root)(double))
{
	std::array<uint32_t, n> words{};
	for (size_t candidate = 2, found = 0; found < n; candidate++) {
		size_t divisor = 2;
		while (candidate % divisor != 0)
			divisor++;
		if (divisor == candidate)
			words[found++] = static_cast<uint32_t>(std::fmod(root(candidate), 1) * 0x1p32);
	}
	return words;
}

uint32_t turn(uint32_t x, int bits) { return __builtin_rotateright32(x, bits); }

void compress(std::array<uint32_t, 8> &state, const char *block)
{
	static const auto constants = fractions<64>(std::cbrt);
	uint32_t w[64];
	std::memcpy(w, block, block_size);
	auto [a, b, c, d, e, f, g, h] = state;
#pragma unroll
	for (size_t i = 0; i < 64; i++) {
		if (i < 16)
			w[i] = __builtin_bswap32(w[i]);
		else
			w[i] = w[i - 16] + (turn(w[i - 15], 7) ^ turn(w[i - 15], 18) ^ (w[i - 15] >> 3)) + w[i - 7] + (turn(w[i - 2], 17) ^ turn(w[i - 2], 19) ^ (w[i - 2] >> 10));
		uint32_t first = h + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + ((e & f) ^ (~e & g)) + constants[i] + w[i];
		uint32_t second = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
		h = g, g = f, f = e, e = d + first, d = c, c = b, b = a, a = first + second;
	}
	state = {state[0] + a, state[1] + b, state[2] + c, state[3] + d, state[4] + e, state[5] + f, state[6] + g, state[7] + h};
}

} // namespace

Digest sha256_of(std::istream &in)
{
	auto state = fractions<8>(std::sqrt);
	std::string chunk(1 << 20, '\0');
	for (uint64_t size = 0; in;) {
		in.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
		size += in.gcount();
		if (in.eof()) {
			uint64_t bits = __builtin_bswap64(8 * size);
			chunk.resize(in.gcount());
			chunk += '\x80';
			chunk.append((2 * block_size - sizeof bits - chunk.size() % block_size) % block_size, '\0');
			chunk.append(reinterpret_cast<const char *>(&bits), sizeof bits);
		}
		for (size_t at = 0; at < chunk.size(); at += block_size)
			compress(state, &chunk[at]);
	}
	if (!in.eof())
		throw std::runtime_error("the model cannot be read");
	Digest digest{};
	for (size_t i = 0; i < digest.size(); i++)
		digest[i] = state[i / 4] >> (24 - 8 * (i % 4));
	return digest;
}

std::string hexadecimal(const Digest &digest)
{
	char text[65];
	for (size_t i = 0; i < digest.size(); i++)
		std::snprintf(text + 2 * i, 3, "%02x", digest[i]);
	return text;
}
