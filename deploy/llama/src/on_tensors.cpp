// Runs a Program outside of the sandbox's memory, on whatever the volunteer has. A sequence's place is its first cell.

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "program.h"

namespace {

using Data = Program::Data;

constexpr uint32_t most_ranks = 20, scored_width = 3 + 2 * most_ranks; // see Choose in docs/reference/tensors.md
constexpr size_t cell_step = 256, most_cells = 1 << 18, most_texts = 128;

uint64_t round_up(uint64_t n, uint64_t step) { return (n + step - 1) / step * step; }

// Sizes are the rows of the tensors that depend on the memory.
struct Sizes {
	size_t cells, tokens, outputs;

	Sizes(const Program &program, size_t cells) : cells(cells)
	{
		tokens = program.embeds ? longest_text : std::clamp<size_t>(cells / 24 / 512 * 512, 512, 2048);
		outputs = program.embeds ? longest_text : std::clamp<size_t>(cells / 128, 16, 256);
	}

	uint32_t rows(const Program::Tensor &t) const
	{
		return t.rows == Rows::cells ? cells : t.rows == Rows::tokens ? tokens : t.rows == Rows::outputs ? outputs : t.fixed_rows;
	}
};

// bytes_of counts as the sandbox does.
uint64_t bytes_of(const Program::Tensor &t, uint64_t rows)
{
	constexpr uint64_t overhead = 256;
	if (t.kind == SHEAF_CACHE)
		return rows * (3 * t.width + 8 * t.width / t.head) + overhead;
	if (t.kind == SHEAF_WEIGHTS)
		rows = round_up(rows, 16);
	return rows * (t.kind == SHEAF_LEVELS || t.kind == SHEAF_WEIGHTS ? t.width + 4 : ggml_row_size(t.format, t.width)) + overhead;
}

// memory_for returns more than any limit if one tensor would be too large.
uint64_t memory_for(const Program &program, size_t cells)
{
	Sizes sizes(program, cells);
	uint64_t total = 2 * bytes_of({SHEAF_FLOATS, Rows::outputs, scored_width}, sizes.outputs);
	for (const Program::Tensor &t : program.tensors) {
		uint64_t bytes = t.width > 0 ? bytes_of(t, sizes.rows(t)) : 0;
		total += bytes <= 1ULL << 31 ? bytes : 1ULL << 48;
	}
	return total;
}

size_t least_cells_for(const Program &program) { return program.embeds ? longest_text + most_texts * SHEAF_BLOCK : least_cells; }

class List {
public:
	// append returns the offset of some data.
	template <typename T> uint64_t append(const std::vector<T> &items)
	{
		const auto *words = reinterpret_cast<const uint32_t *>(items.data());
		data.insert(data.end(), words, words + items.size() * sizeof(T) / 4);
		return data.size() - items.size() * sizeof(T) / 4;
	}

	sheaf_op &add(sheaf_code code, uint32_t out, uint32_t a, uint32_t rows)
	{
		sheaf_op &op = ops.emplace_back();
		op.code = code;
		op.out = out;
		op.a = a;
		op.rows = rows;
		return op;
	}

	void run(float *reply = nullptr, size_t floats = 0) const
	{
		if (sheaf_tensors(ops.data(), ops.size(), data.data(), 4 * data.size(), reply, 4 * floats) != 0)
			throw std::runtime_error("the sandbox refused a list of tensor operations");
	}

	std::vector<sheaf_op> ops;

private:
	std::vector<uint32_t> data;
};

class OnTensors : public Network {
public:
	OnTensors(Program given, size_t cells) : program(std::move(given)), sizes(program, cells), width(program.tensors[program.result].width)
	{
		longest = std::min(program.longest, cells);
		batch_tokens = sizes.tokens;
		batch_outputs = program.embeds ? most_texts : sizes.outputs;
	}

	std::optional<size_t> admit(size_t tokens) override
	{
		size_t place = 0;
		for (auto [first, end] : taken) {
			if (place + tokens <= first)
				break;
			place = end;
		}
		if (place + tokens > sizes.cells || taken.size() == batch_outputs)
			return std::nullopt;
		taken[place] = round_up(place + tokens, SHEAF_BLOCK);
		return place;
	}

	void dismiss(size_t place) override { taken.erase(place); }

	void compute(const Batch &batch) override
	{
		if (handles.empty())
			set_up();
		for (const Batch::Token &token : batch.tokens)
			extend_angles(token.position);
		std::vector<uint32_t> outputs = output_rows(batch);
		List list = layers(batch, outputs);
		if (program.embeds) {
			list.run();
			read_result(0, outputs.size(), results);
			return;
		}
		std::vector<sheaf_rule> rules;
		rules.reserve(outputs.size());
		for (const Batch::Output &output : batch.outputs)
			rules.push_back(output.rule);
		uint32_t choices = batch.scored ? scores : tokens;
		if (!outputs.empty()) {
			list.add(SHEAF_CHOOSE, choices, handles[program.result], outputs.size()).offset = list.append(rules);
			list.add(SHEAF_READ, 0, choices, outputs.size());
		}
		choice_width = batch.scored ? scored_width : 1;
		results.resize(outputs.size() * choice_width);
		list.run(results.data(), results.size());
	}

	void make_again() override
	{
		size_t positions = std::exchange(angled, 0);
		if (!handles.empty())
			set_up();
		if (positions > 0)
			extend_angles(positions - 1);
	}

	std::optional<Choice> choice(size_t output) override
	{
		const float *row = &results[output * choice_width];
		Choice c{static_cast<llama_token>(row[0]), {}};
		if (choice_width == 1)
			return c;
		float log_total = std::log(row[2]);
		c.score.chosen = row[1] - log_total;
		for (size_t column = 3; column < choice_width; column += 2)
			c.score.likeliest.emplace_back(static_cast<llama_token>(row[column]), row[column + 1] - log_total);
		return c;
	}

	const float *logits(size_t output) override
	{
		read_result(output, 1, row_of_logits);
		return row_of_logits.data();
	}

	std::vector<float> embedding(size_t output) override
	{
		std::vector<float> mean(width);
		size_t first = output > 0 ? ends[output - 1] : 0;
		for (size_t i = first * width; i < ends[output] * width; i += width)
			std::transform(mean.begin(), mean.end(), &results[i], mean.begin(), std::plus());
		for (float &x : mean)
			x /= static_cast<float>(ends[output] - first);
		return mean;
	}

private:
	// set_up loads the weights in the order of their files, so that those stream past once, and then creates the rest.
	void set_up()
	{
		std::vector<uint32_t> order(program.tensors.size());
		std::iota(order.begin(), order.end(), 0);
		auto rank = [&](uint32_t t) {
			Stored stored = program.tensors[t].stored.value_or(Stored{INT32_MAX, 0});
			return std::pair(stored.file, stored.offset);
		};
		std::stable_sort(order.begin(), order.end(), [&](uint32_t a, uint32_t b) { return rank(a) < rank(b); });
		List list;
		handles.resize(order.size());
		for (uint32_t t : order)
			if (program.tensors[t].width > 0)
				handles[t] = make(list, program.tensors[t]);
		tokens = make(list, {SHEAF_FLOATS, Rows::outputs, 1});
		scores = make(list, {SHEAF_FLOATS, Rows::outputs, scored_width});
		for (const Program::Constant &c : program.constants)
			if (c.table != 0)
				list.add(SHEAF_PICK, handles[c.tensor], handles[c.table], 1).offset = list.append(std::vector{c.row});
			else
				list.add(SHEAF_WRITE, handles[c.tensor], 0, 1).offset = list.append(std::vector(program.tensors[c.tensor].width, c.number));
		list.run();
	}

	uint32_t make(List &list, const Program::Tensor &t) const
	{
		sheaf_op &op = list.add(t.stored ? SHEAF_LOAD : SHEAF_CREATE, list.ops.size() + 1, 0, sizes.rows(t));
		op.kind = t.kind;
		op.width = t.width;
		op.head = t.head;
		op.format = t.format;
		op.file = t.stored.value_or(Stored{}).file;
		op.offset = t.stored.value_or(Stored{}).offset;
		return op.out;
	}

	// extend_angles fills their tables as far as they are needed, since most tasks use only their start.
	void extend_angles(size_t position)
	{
		while (angled <= position && !program.angles.empty()) {
			size_t count = std::min(cell_step, program.longest - angled);
			List list;
			for (const Angles &angles : program.angles) {
				auto [cosines, sines] = angles.tables(angled, count);
				list.add(SHEAF_WRITE, handles[angles.cosines], 0, count).offset = list.append(cosines);
				list.add(SHEAF_WRITE, handles[angles.sines], 0, count).offset = list.append(sines);
			}
			for (sheaf_op &op : list.ops)
				op.first = angled;
			list.run();
			angled += count;
		}
	}

	// output_rows returns the tokens whose results are needed. For an embedding, those are the ones that it pools.
	std::vector<uint32_t> output_rows(const Batch &batch)
	{
		std::vector<uint32_t> rows;
		ends.clear();
		for (const Batch::Output &output : batch.outputs) {
			size_t first = output.token, last = output.token;
			if (program.embeds && program.pooling != LLAMA_POOLING_TYPE_LAST)
				first -= batch.tokens[last].position;
			if (program.embeds && program.pooling == LLAMA_POOLING_TYPE_CLS)
				last = first;
			for (size_t row = first; row <= last; row++)
				rows.push_back(row);
			ends.push_back(rows.size());
		}
		return rows;
	}

	List layers(const Batch &batch, const std::vector<uint32_t> &outputs) const
	{
		std::vector<uint32_t> ids, positions, cells;
		std::vector<sheaf_span> spans, windows;
		for (const Batch::Token &t : batch.tokens) {
			uint32_t first = t.place, cell = t.place + t.position, end = program.causal ? cell + 1 : t.place + t.length;
			ids.push_back(t.id);
			positions.push_back(t.position);
			cells.push_back(cell);
			spans.push_back({first, end});
			windows.push_back({cell - std::min<uint32_t>(t.position, program.before), std::min<uint32_t>(end, cell + program.after + 1)});
		}
		List list;
		const uint64_t offsets[] = {0, list.append(ids), list.append(positions), list.append(outputs), list.append(cells), list.append(spans), list.append(windows)};
		for (const Program::Step &step : program.steps) {
			sheaf_op op = step.op;
			op.rows = step.rows == Rows::tokens ? ids.size() : outputs.size();
			op.offset = offsets[static_cast<size_t>(step.data)];
			for (uint32_t *tensor : {&op.out, &op.a, &op.b, &op.c})
				*tensor = handles[*tensor];
			if (op.rows > 0)
				list.ops.push_back(op);
		}
		return list;
	}

	void read_result(size_t first, size_t rows, std::vector<float> &to) const
	{
		to.resize(rows * width);
		for (size_t done = 0, count = 0; done < rows; done += count) {
			count = std::min(rows - done, SHEAF_MAX_DATA / sizeof(float) / width);
			List list;
			list.add(SHEAF_READ, 0, handles[program.result], count).first = first + done;
			list.run(&to[done * width], count * width);
		}
	}

	Program program;
	Sizes sizes;
	size_t width;                   // of the result
	std::map<size_t, size_t> taken; // the end of each place

	std::vector<uint32_t> handles;   // of the program's tensors
	uint32_t tokens = 0, scores = 0; // the handles of Choose's outputs
	size_t angled = 0;               // the positions that the tables have

	std::vector<float> results, row_of_logits; // of the last batch
	std::vector<size_t> ends;                  // of each output's rows
	size_t choice_width = 1;
};

} // namespace

// A small model gets a small cache, so that it fits most volunteers. A large one gets enough sequences to keep a card busy.
Needs needs_of(const Program &program, uint64_t stored_bytes)
{
	uint64_t weights = 0, values = 0, attended = 0, cell_bytes = 1;
	for (const Program::Step &step : program.steps) {
		const Program::Tensor &out = program.tensors[step.op.out], &b = program.tensors[step.op.b];
		values += out.width;
		weights += step.op.code == SHEAF_PRODUCT ? uint64_t{b.width} * b.fixed_rows : 0;
		attended += step.op.code == SHEAF_ATTEND ? out.width : 0;
		cell_bytes += step.op.code == SHEAF_STORE ? bytes_of(out, 1) - bytes_of(out, 0) : 0;
	}
	constexpr uint64_t small_model = 1536 << 20;
	uint64_t cache_bytes = std::max<uint64_t>(usual_cache_bytes, (std::max(stored_bytes, small_model) - small_model) / 2);
	size_t least = least_cells_for(program), cells = least;
	if (!program.embeds)
		cells = round_up(std::clamp<uint64_t>(cache_bytes / cell_bytes, least, most_cells / 4), cell_step);
	uint64_t memory = round_up(memory_for(program, cells), 1 << 20);

	// These follow the sandbox's count of work, in which a product for one row costs as much as five rows among many.
	uint64_t per_token = weights / 16 + 32 * values;
	return {memory, memory_for(program, least), 8 * weights + memory / 8, per_token + attended * 128, 5 * per_token + attended * (program.longest + SHEAF_BLOCK)};
}

std::unique_ptr<Network> on_tensors(Program program, uint64_t memory)
{
	size_t cells = least_cells_for(program);
	if (memory_for(program, cells) > memory)
		throw std::runtime_error("the model needs " + std::to_string((memory_for(program, cells) >> 20) + 1) + " MiB for its tensors; raise limits.tensors, or --tensors");
	while (!program.embeds && cells < most_cells && memory_for(program, cells + cell_step) <= memory)
		cells += cell_step;
	return std::make_unique<OnTensors>(std::move(program), cells);
}
