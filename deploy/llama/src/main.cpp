// llama.wasm answers a file of requests in OpenAI's batch format with a GGUF model. It finds both among the task's inputs,
// and writes answers.jsonl, with one line for each request. See docs/reference/llama.md.

#include <cstdio>
#include <dirent.h>
#include <fstream>
#include <memory>
#include <stdexcept>

#include "engine.h"

extern const char *licenses; // see the Makefile

namespace {

constexpr size_t sequences_at_once = 2048; // whose requests are held in memory
constexpr size_t checked_bytes = 256 << 10;

void find_files(const std::string &path, const std::string &ending, std::vector<std::string> &found)
{
	std::unique_ptr<DIR, int (*)(DIR *)> dir(opendir(path.c_str()), closedir);
	if (!dir && path.size() > ending.size() && path.compare(path.size() - ending.size(), ending.size(), ending) == 0)
		found.push_back(path);
	while (const dirent *entry = dir ? readdir(dir.get()) : nullptr)
		if (entry->d_name[0] != '.')
			find_files(path + "/" + entry->d_name, ending, found);
}

std::string only_input(const std::string &ending, const std::string &remedy)
{
	std::vector<std::string> found;
	find_files("/in", ending, found);
	if (found.size() != 1)
		throw std::runtime_error("expected one " + ending + " file among the inputs, but found " + std::to_string(found.size()) + "; " + remedy);
	return found[0];
}

bool is_blank(const std::string &line)
{
	return line.find_first_not_of(" \t\r") == std::string::npos;
}

void answer_all()
{
	std::ifstream in(only_input(".jsonl", "name the requests with --split"));
	Model model(only_input(".gguf", "name the model with --model or --input"));
	std::ofstream out("/out/answers.jsonl");
	size_t answered = 0, refused = 0;
	for (std::string line; in;) {
		std::vector<Request> requests;
		for (size_t sequences = 0; sequences < sequences_at_once && std::getline(in, line);)
			if (!is_blank(line))
				sequences += std::max<size_t>(1, requests.emplace_back(read_request(model, line)).sequences.size());
		compute(model, requests);
		for (Request &request : requests) {
			check_answer(request);
			out << write_answer(model, request) << '\n';
			if (!request.error.empty() && refused == 0)
				std::fprintf(stderr, "request %.100s: %.500s\n", request.custom_id.dump_safe().c_str(), request.error.c_str());
			(request.error.empty() ? answered : refused)++;
		}
	}
	if (in.bad() || !out.flush())
		throw std::runtime_error("the requests cannot be read, or the answers cannot be written");
	std::printf("{\"answered\": %zu, \"refused\": %zu}\n", answered, refused); // for the job's table and exit code
}

// check_all warns if any of the first requests would be refused, and computes nothing. It fails if it finds no good request.
void check_all()
{
	std::ifstream in(only_input(".jsonl", "name the requests with --split"));
	Model model(only_input(".gguf", "name the model with --model or --input"));
	size_t read = 0, refused = 0, bytes = 0;
	std::string first;
	for (std::string line; (bytes < checked_bytes || refused == read) && std::getline(in, line);) {
		if (is_blank(line))
			continue;
		read++;
		bytes += line.size();
		if (Request request = read_request(model, line); !request.error.empty() && refused++ == 0)
			first = "request " + std::to_string(read) + ": " + request.error;
	}
	if (refused > 0 && refused == read) // Sheaf knows this message by its first words
		throw std::runtime_error("every request would fail, such as " + first);
	if (refused > 0)
		std::fprintf(stderr, "llama.wasm: %zu of the first %zu requests will get an error instead of an answer, such as %s\n", refused, read, first.c_str());
}

} // namespace

int main(int argc, char **argv)
{
	if (argc == 2 && std::string(argv[1]) == "--licenses")
		return std::puts(licenses) < 0 ? 1 : 0;
	try {
		if (argc == 2 && std::string(argv[1]) == "--check")
			check_all();
		else if (argc == 1)
			answer_all();
		else
			throw std::runtime_error("there are no arguments; put parameters into the requests");
	} catch (const std::exception &e) {
		std::fprintf(stderr, "llama.wasm: %s\n", e.what());
		return 1;
	}
}
