#include "files.h"

#include <fcntl.h>
#include <fstream>
#include <sstream>
#include <stdexcept>
#include <unistd.h>

#include "digest.h"
#include "ggml-cpp.h"
#include "tensors.h"

const char *const unloadable = "the model cannot be loaded, for the reason above; it must be a complete GGUF file, of an architecture that this "
			       "llama.cpp knows, and fit into the memory limit";

namespace {

bool has(const gguf_context *header, const char *key, gguf_type type)
{
	int64_t index = gguf_find_key(header, key);
	return index >= 0 && gguf_get_kv_type(header, index) == type;
}

// digest_of hashes the file itself if the sandbox does not know its digest.
std::string digest_of(int descriptor, const std::string &path)
{
	Digest digest{};
	if (sheaf_digest(descriptor, digest.data()) == 0)
		return hexadecimal(digest);
	std::ifstream in(path, std::ios::binary);
	return hexadecimal(sha256_of(in));
}

} // namespace

Files::Files(const std::vector<std::string> &paths) : paths(paths)
{
	for (const std::string &path : paths) {
		gguf_context_ptr owner(gguf_init_from_file(path.c_str(), {true, nullptr}));
		const gguf_context *header = owner.get();
		int file = descriptors.emplace_back(open(path.c_str(), O_RDONLY));
		if (header == nullptr || file < 0)
			throw std::runtime_error(unloadable);
		size_t parts = has(header, "split.count", GGUF_TYPE_UINT16) ? gguf_get_val_u16(header, gguf_find_key(header, "split.count")) : 0;
		if (std::max<size_t>(parts, 1) != paths.size())
			throw std::runtime_error("expected " + (parts > 1 ? "the " + std::to_string(parts) + " parts of a model" : "one .gguf file") +
						 " among the inputs, but found " + std::to_string(paths.size()) + "; name the model with --model or --input");
		if (architecture.empty() && has(header, "general.architecture", GGUF_TYPE_STRING))
			architecture = gguf_get_val_str(header, gguf_find_key(header, "general.architecture"));
		uint64_t size = lseek(file, 0, SEEK_END);
		bytes += size;
		for (int64_t i = 0; i < gguf_get_n_tensors(header); i++) {
			uint64_t offset = gguf_get_data_offset(header) + gguf_get_tensor_offset(header, i);
			if (offset + gguf_get_tensor_size(header, i) > size)
				throw std::runtime_error((paths.size() > 1 ? path.substr(path.rfind('/') + 1) : "the model's file") + " is corrupted or incomplete; download it again");
			tensors[gguf_get_tensor_name(header, i)] = {file, offset};
			quantized = quantized || ggml_is_quantized(gguf_get_tensor_type(header, i));
		}
	}
}

std::string Files::digest() const
{
	if (paths.size() == 1)
		return digest_of(descriptors[0], paths[0]);
	std::stringstream lines;
	for (size_t i = 0; i < paths.size(); i++)
		lines << digest_of(descriptors[i], paths[i]) << '\n';
	return hexadecimal(sha256_of(lines));
}

std::vector<float> Files::floats(const ggml_tensor *tensor) const
{
	const Stored &stored = tensors.at(tensor->name);
	std::vector<float> values(ggml_nelements(tensor));
	auto size = static_cast<ssize_t>(ggml_nbytes(tensor));
	if (tensor->type != GGML_TYPE_F32 || pread(stored.file, values.data(), size, static_cast<off_t>(stored.offset)) != size)
		throw std::runtime_error(std::string(tensor->name) + " cannot be read as floats");
	return values;
}
