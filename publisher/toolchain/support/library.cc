// The installed libc++ and libc++abi were compiled without exceptions, and abort wherever they should throw. These
// functions replace the ones that abort.
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ios>
#include <mutex>
#include <new>
#include <stdexcept>
#include <typeinfo>

#define WEAK __attribute__((weak))

extern "C" WEAK void __cxa_bad_cast() { throw std::bad_cast(); }
extern "C" WEAK void __cxa_bad_typeid() { throw std::bad_typeid(); }
extern "C" WEAK void __cxa_throw_bad_array_new_length() { throw std::bad_array_new_length(); }

// They also lack threads. With only one thread, thread_local objects are destroyed like static ones.
extern "C" int __cxa_atexit(void (*destroy)(void *), void *object, void *library);
extern "C" WEAK int __cxa_thread_atexit(void (*destroy)(void *), void *object, void *library)
{
	return __cxa_atexit(destroy, object, library);
}

#ifdef _LIBCPP_VERSION
// The library's own version sets the flag first, so a function that throws would never be called again.
WEAK void std::__call_once(volatile std::once_flag::_State_type &flag, void *argument, void (*function)(void *))
{
	if (flag != 0)
		return;
	function(argument);
	flag = ~std::once_flag::_State_type(0);
}
#endif

static void retry_or_throw()
{
	std::new_handler make_room = std::get_new_handler();
	if (make_room == nullptr)
		throw std::bad_alloc();
	make_room();
}

WEAK void *operator new(size_t size, std::align_val_t alignment)
{
	for (;;) {
		void *memory = aligned_alloc(static_cast<size_t>(alignment), size);
		if (memory != nullptr)
			return memory;
		retry_or_throw();
	}
}

WEAK void *operator new(size_t size)
{
	for (;;) {
		void *memory = std::malloc(size);
		if (memory != nullptr)
			return memory;
		retry_or_throw();
	}
}

#define OR_NULL(allocation) try { return allocation; } catch (...) { return nullptr; }
WEAK void *operator new(size_t size, const std::nothrow_t &) noexcept OR_NULL(operator new(size))
WEAK void *operator new[](size_t size, const std::nothrow_t &) noexcept OR_NULL(operator new[](size))
WEAK void *operator new(size_t size, std::align_val_t a, const std::nothrow_t &) noexcept OR_NULL(operator new(size, a))
WEAK void *operator new[](size_t size, std::align_val_t a, const std::nothrow_t &) noexcept OR_NULL(operator new[](size, a))

#if _LIBCPP_VERSION >= 180000 // older versions abort without saying why

#define QUOTE(name) #name
#define ABORT_SYMBOL(abi) "_ZNSt3" QUOTE(abi) "22__libcpp_verbose_abortEPKcz"

// This is std::__libcpp_verbose_abort, which libc++ lets programs replace. Its declaration there may say noexcept.
WEAK void throw_or_abort(const char *format, ...) __asm__(ABORT_SYMBOL(_LIBCPP_ABI_NAMESPACE));
WEAK void throw_or_abort(const char *format, ...)
{
	va_list args;
	va_start(args, format);
	auto begins = [format](const char *text) { return std::strncmp(format, text, std::strlen(text)) == 0; };
#define THROW_IF_NAMED(type, ...) \
	if (begins(#type " was thrown")) \
	throw std::type(__VA_ARGS__)
	THROW_IF_NAMED(bad_alloc);
	THROW_IF_NAMED(bad_array_new_length);
	THROW_IF_NAMED(bad_cast);
	THROW_IF_NAMED(invalid_argument, va_arg(args, const char *));
	THROW_IF_NAMED(ios_base::failure, va_arg(args, const char *));
	THROW_IF_NAMED(length_error, va_arg(args, const char *));
	THROW_IF_NAMED(out_of_range, va_arg(args, const char *));
	THROW_IF_NAMED(overflow_error, va_arg(args, const char *));
	THROW_IF_NAMED(runtime_error, va_arg(args, const char *));
	std::vfprintf(stderr, format, args);
	va_end(args);
	std::abort();
}

#endif
