#pragma once

#include <string>

// sha256_of returns a file's SHA-256 digest in hexadecimal.
std::string sha256_of(const std::string &path);
