// llama.wasm answers a file of requests in OpenAI's batch format with a GGUF model. It finds both among the task's inputs,
// and writes answers.jsonl, with one line for each request. It is a program in steps, so that Sheaf can save it.
// See docs/reference/llama.md.

#include <algorithm>
#include <cstdio>
#include <dirent.h>
#include <fstream>
#include <memory>
#include <stdexcept>

#include "engine.h"

extern const char *licenses; // see the Makefile

__attribute__((import_module("sheaf"), import_name("progress"))) void sheaf_progress(double done);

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

// inputs returns those with an ending, in the order of their names.
std::vector<std::string> inputs(const std::string &ending, size_t most, const std::string &remedy)
{
	std::vector<std::string> found;
	find_files("/in", ending, found);
	if (found.empty() || found.size() > most)
		throw std::runtime_error("expected one " + ending + " file among the inputs, but found " + std::to_string(found.size()) + "; " + remedy);
	std::sort(found.begin(), found.end());
	return found;
}

std::string requests_path() { return inputs(".jsonl", 1, "name the requests with --split")[0]; }

Model find_model(std::optional<uint64_t> tensor_memory)
{
	llama_log_set([](ggml_log_level level, const char *text, void *) { std::fputs(level == GGML_LOG_LEVEL_ERROR ? text : "", stderr); }, nullptr);
	llama_backend_init();
	if (const char *limit = std::getenv("SHEAF_TENSOR_MEMORY"))
		tensor_memory = std::strtoull(limit, nullptr, 10);
	return {inputs(".gguf", SIZE_MAX, "name the model with --model or --input"), tensor_memory};
}

// next_line skips blank lines.
bool next_line(std::istream &in, std::string &line)
{
	while (std::getline(in, line))
		if (line.find_first_not_of(" \t\r") != std::string::npos)
			return true;
	return false;
}

// Task answers the requests in their order, a batch at a time.
class Task {
public:
	// step reports whether all requests have been answered.
	bool step()
	{
		read_more();
		engine.step();
		write_finished();
		sheaf_progress(engine.done() * static_cast<double>(bytes_read) / static_cast<double>(bytes));
		return requests.empty() && !in;
	}

	void finish()
	{
		if (in.bad() || !out.flush())
			throw std::runtime_error("the requests cannot be read, or the answers cannot be written");
		std::printf("{\"answered\": %zu, \"refused\": %zu}\n", answered, refused); // for the job's table and exit code
		std::fflush(stdout);
	}

	void reload() { engine.reload(); }

private:
	static size_t weight(const Request &request) { return std::max<size_t>(1, request.sequences.size()); }

	void read_more()
	{
		for (std::string line; engine.hungry() && held < sequences_at_once && next_line(in, line);) {
			bytes_read += line.size();
			Request &request = requests.emplace_back(read_request(model, line));
			if (model.needs && std::getline(claims, line)) // only a cache on tensors can take back a wrong guess
				read_drafts(model, line, request);
			engine.add(request);
			held += weight(request);
		}
	}

	void write_finished()
	{
		for (; !requests.empty() && requests.front().unfinished == 0; requests.pop_front()) {
			Request &request = requests.front();
			held -= weight(request);
			check_answer(request);
			out << write_answer(model, request) << '\n';
			if (!request.error.empty() && refused == 0)
				std::fprintf(stderr, "request %.100s: %.500s\n", request.custom_id.dump_safe().c_str(), request.error.c_str());
			(request.error.empty() ? answered : refused)++;
		}
	}

	std::ifstream in{requests_path()}, claims{"/in/sheaf-claimed-answers.txt"};
	std::streamoff bytes = std::ifstream(requests_path(), std::ios::ate).tellg();
	uint64_t bytes_read = 0;
	Model model = find_model(0);
	Engine engine{model};
	std::ofstream out{"/out/answers.jsonl"};
	std::deque<Request> requests;
	size_t held = 0, answered = 0, refused = 0;
};

std::optional<Task> task;

// check_all warns if any of the first requests would be refused, and computes nothing. It fails if it finds no good request.
// For a model on tensors, it prints the figures from which Sheaf derives the job's limits.
void check_all()
{
	std::ifstream in(requests_path());
	Model model = find_model(std::nullopt);
	size_t read = 0, refused = 0, bytes = 0;
	uint64_t tokens = 0, most_tokens = 0;
	std::string first;
	for (std::string line; (bytes < checked_bytes || refused == read) && next_line(in, line);) {
		read++;
		bytes += line.size();
		Request request = read_request(model, line);
		if (!request.error.empty() && refused++ == 0)
			first = "request " + std::to_string(read) + ": " + request.error;
		uint64_t limits = 0;
		for (const Sequence &s : request.sequences) {
			tokens += expected_length(s);
			limits += s.limit;
		}
		most_tokens = std::max(most_tokens, limits);
	}
	if (refused > 0 && refused == read) // Sheaf knows this message by its first words
		throw std::runtime_error("every request would fail, such as " + first);
	if (refused > 0)
		std::fprintf(stderr, "llama.wasm: %zu of the first %zu requests will get an error instead of an answer, such as %s\n", refused, read, first.c_str());
	if (const std::optional<Needs> &needs = model.needs) {
		common_json figures = {{"tensors", needs->usual_memory}, {"least", needs->least_memory}, {"stored", model.files.bytes}, {"longest", model.longest},
				       {"load_work", needs->load_work}, {"token_work", needs->token_work}, {"most_token_work", needs->most_token_work},
				       {"requests", read - refused}, {"tokens", tokens}, {"most_tokens", most_tokens}};
		std::puts(figures.dump().c_str());
	}
}

// guarded ends the program if a function throws.
template <typename Function> auto guarded(Function function)
{
	try {
		return function();
	} catch (const std::exception &e) {
		std::fprintf(stderr, "llama.wasm: %s\n", e.what());
		std::exit(1);
	}
}

} // namespace

// Unless main calls this itself, the linker has every exported function construct and destroy all static objects.
extern "C" void __wasm_call_ctors(); // NOLINT(bugprone-reserved-identifier)

int main(int argc, char **argv)
{
	__wasm_call_ctors();
	if (argc == 1)
		return 0;
	std::string argument = argc == 2 ? argv[1] : "";
	guarded([&] {
		if (argument == "--licenses")
			std::puts(licenses);
		else if (argument == "--check")
			check_all();
		else
			throw std::runtime_error("there are no arguments; put parameters into the requests");
	});
	std::exit(0); // returning would begin the steps
}

__attribute__((export_name("init"))) void init_task()
{
	guarded([] { task.emplace(); });
}

__attribute__((export_name("step"))) int step_task()
{
	return guarded([] { return task->step() ? 1 : 0; });
}

__attribute__((export_name("result"))) void finish_task()
{
	guarded([] { task->finish(); });
}

__attribute__((export_name("reload"))) void reload_task()
{
	guarded([] { task->reload(); });
}
