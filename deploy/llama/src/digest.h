#pragma once

#include <array>
#include <cstdint>
#include <istream>
#include <string>

using Digest = std::array<uint8_t, 32>;

Digest sha256_of(std::istream &in);
std::string hexadecimal(const Digest &digest);
