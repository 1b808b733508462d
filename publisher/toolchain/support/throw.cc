// Throwing and catching, as the Itanium C++ ABI defines them. The libc++abi of Debian and of wasi-sdk omits this part.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <new>
#include <typeinfo>

#define WEAK extern "C" __attribute__((weak))

extern "C" char *__cxa_demangle(const char *name, char *buffer, size_t *size, int *status);

namespace __cxxabiv1 {

// The header before each thrown object.
struct alignas(16) __cxa_exception {
	const std::type_info *type;
	void *(*destroy)(void *object);
	size_t references;
};

// The real class of every type_info in libc++abi.
struct __shim_type_info : std::type_info {
	virtual void noop1() const;
	virtual void noop2() const;
	virtual bool can_catch(const std::type_info *thrown, void *&adjusted) const = 0;
};

} // namespace __cxxabiv1

// A landing pad passes its arguments to _Unwind_CallPersonality here, and receives the number of the matching clause.
struct landing_pad {
	uintptr_t index;
	const uint8_t *table;
	intptr_t selector;
} __wasm_lpad_context __attribute__((weak));

namespace {

using header = __cxxabiv1::__cxa_exception;

const int exit_uncaught = 62, cpp_tag = 0;

// A flight lasts from one throw or rethrow of an object to the end of the handler that catches it.
struct flight {
	void *object;
	void *adjusted;            // the object as the type that the handler catches
	void (*uncaught)(void *f); // wasm.LowerExceptions expects this at offset 8
	flight *outer;
};

flight *unwinding, *caught; // two stacks

// Memory for throwing std::bad_alloc when the heap is full.
struct alignas(16) spare_block {
	char bytes[240];
	bool used;
} spare_blocks[16];

void *allocate(size_t size)
{
	void *memory = std::malloc(size);
	if (memory != nullptr)
		return memory;
	for (spare_block &block : spare_blocks) {
		if (!block.used && size <= sizeof block.bytes) {
			block.used = true;
			return &block;
		}
	}
	std::terminate();
}

void release(void *memory)
{
	if (reinterpret_cast<uintptr_t>(memory) - reinterpret_cast<uintptr_t>(spare_blocks) < sizeof spare_blocks)
		static_cast<spare_block *>(memory)->used = false;
	else
		std::free(memory);
}

header *header_of(void *object) { return static_cast<header *>(object) - 1; }

// catches reports whether a clause for a type catches an exception, and if so sets its adjusted pointer.
bool catches(const std::type_info &type, flight *f)
{
	void *adjusted = f->object;
	if (!static_cast<const __cxxabiv1::__shim_type_info &>(type).can_catch(header_of(f->object)->type, adjusted))
		return false;
	f->adjusted = adjusted;
	return true;
}

// report is the terminate handler of programs that set none.
void report()
{
	flight *f = unwinding != nullptr ? unwinding : caught;
	if (f == nullptr) {
		std::fputs("The program called std::terminate.\n", stderr);
		std::abort();
	}
	const char *mangled = header_of(f->object)->type->name(), *text = "";
	if (catches(typeid(std::bad_alloc), f)) // the demangler would need memory
		std::fputs("The program ran out of memory. Raise limits.memory.\n", stderr);
	else {
		if (catches(typeid(std::exception), f))
			text = static_cast<std::exception *>(f->adjusted)->what();
		else if (catches(typeid(const char *), f) && f->adjusted != nullptr)
			text = static_cast<const char *>(f->adjusted);
		const char *name = __cxa_demangle(mangled, nullptr, nullptr, nullptr);
		std::fprintf(stderr, "The program threw %s%s%s\nNothing caught this exception.\n", name != nullptr ? name : mangled,
			     *text != '\0' ? ": " : ".", text);
	}
	std::fflush(nullptr);
	std::_Exit(exit_uncaught);
}

void *begin_catch(void *payload)
{
	auto *f = static_cast<flight *>(payload);
	unwinding = f->outer;
	f->outer = caught;
	caught = f;
	return f->adjusted;
}

void terminate_uncaught(void *payload)
{
	begin_catch(payload);
	std::terminate();
}

[[noreturn]] void launch(void *object)
{
	// The handler is installed here, so that programs that never throw are linked without it.
	std::terminate_handler current = std::set_terminate(nullptr);
	std::set_terminate(current == std::get_terminate() ? report : current);

	header_of(object)->references++;
	unwinding = new (allocate(sizeof(flight))) flight{object, object, terminate_uncaught, unwinding};
	__builtin_wasm_throw(cpp_tag, unwinding);
	__builtin_unreachable();
}

enum sign { without_sign, with_sign };

intptr_t read_leb128(const uint8_t *&at, sign s = without_sign)
{
	uintptr_t value = 0;
	unsigned shift = 0;
	do {
		value |= static_cast<uintptr_t>(*at & 0x7f) << shift;
		shift += 7;
	} while ((*at++ & 0x80) != 0);
	if (s == with_sign && (at[-1] & 0x40) != 0 && shift < 32)
		value |= UINTPTR_MAX << shift;
	return static_cast<intptr_t>(value);
}

// find_clause returns the number of the landing pad's first clause that catches the exception, or 0. It reads the
// function's exception table: a header, each landing pad's first action, linked lists of actions, and the clauses' types.
intptr_t find_clause(const landing_pad &pad, flight *f)
{
	const uint8_t omitted = 0xff, *at = pad.table + 1;
	if (*at++ == omitted)
		return 0;
	intptr_t offset = read_leb128(at);
	const auto *types_end = reinterpret_cast<const std::type_info *const *>(at + offset);
	offset = read_leb128(++at);
	const uint8_t *action = at + offset - 1; // offsets of first actions count from 1
	for (uintptr_t i = 0; i <= pad.index; i++) {
		read_leb128(at);
		offset = read_leb128(at);
	}
	while (offset != 0) {
		action += offset;
		intptr_t clause = read_leb128(action, with_sign);
		if (clause > 0 && (types_end[-clause] == nullptr || catches(*types_end[-clause], f)))
			return clause;
		at = action;
		offset = read_leb128(at, with_sign);
	}
	return 0;
}

} // namespace

WEAK int _Unwind_CallPersonality(void *payload)
{
	__wasm_lpad_context.selector = find_clause(__wasm_lpad_context, static_cast<flight *>(payload));
	return 0;
}

WEAK void *__cxa_allocate_exception(size_t size) noexcept { return static_cast<header *>(allocate(sizeof(header) + size)) + 1; }

WEAK void __cxa_free_exception(void *object) noexcept { release(header_of(object)); }

// Versions of libc++ disagree on this function's declaration.
WEAK header *init_exception(void *object, std::type_info *type, void *(*destroy)(void *)) __asm__("__cxa_init_primary_exception");
WEAK header *init_exception(void *object, std::type_info *type, void *(*destroy)(void *))
{
	return new (header_of(object)) header{type, destroy, 0};
}

WEAK void __cxa_increment_exception_refcount(void *object) noexcept
{
	if (object != nullptr)
		header_of(object)->references++;
}

WEAK void __cxa_decrement_exception_refcount(void *object)
{
	if (object == nullptr || --header_of(object)->references > 0)
		return;
	if (header_of(object)->destroy != nullptr)
		header_of(object)->destroy(object);
	__cxa_free_exception(object);
}

WEAK void __cxa_throw(void *object, std::type_info *type, void *(*destroy)(void *))
{
	init_exception(object, type, destroy);
	launch(object);
}

WEAK void __cxa_rethrow()
{
	if (caught == nullptr)
		std::terminate();
	launch(caught->object);
}

WEAK void __cxa_rethrow_primary_exception(void *object)
{
	if (object != nullptr)
		launch(object);
}

WEAK void *__cxa_get_exception_ptr(void *payload) noexcept { return static_cast<flight *>(payload)->adjusted; }

WEAK void *__cxa_begin_catch(void *payload) noexcept { return begin_catch(payload); }

WEAK void __cxa_end_catch()
{
	flight *f = caught;
	caught = f->outer;
	__cxa_decrement_exception_refcount(f->object);
	release(f);
}

WEAK void *__cxa_current_primary_exception() noexcept
{
	void *object = caught != nullptr ? caught->object : nullptr;
	__cxa_increment_exception_refcount(object);
	return object;
}

WEAK const std::type_info *__cxa_current_exception_type() { return caught != nullptr ? header_of(caught->object)->type : nullptr; }

WEAK unsigned __cxa_uncaught_exceptions() noexcept
{
	unsigned count = 0;
	for (flight *f = unwinding; f != nullptr; f = f->outer)
		count++;
	return count;
}

WEAK bool __cxa_uncaught_exception() noexcept { return unwinding != nullptr; }
