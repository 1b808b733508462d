// The sandbox has no exceptions. Most programs throw only to give up, so try and
// catch compile as they are, and throw ends the program with a message and exit 62.
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <typeinfo>

#define WEAK extern "C" __attribute__((weak))

extern "C" char *__cxa_demangle(const char *name, char *buffer, size_t *size, int *status);

namespace {

const int exit_throw = 62;

// How the Itanium C++ ABI describes a class with one base, which lies at its start.
struct derived_type {
	const void *functions;
	const char *name;
	const std::type_info *base;
};

// what returns the text of a string or of a standard exception, and else "".
const char *what(void *thrown, const std::type_info *type)
{
	if (*type == typeid(const char *) || *type == typeid(char *))
		return *static_cast<const char **>(thrown);
	const std::type_info &derived = typeid(std::bad_exception);
	while (typeid(*type) == typeid(derived))
		type = reinterpret_cast<const derived_type *>(type)->base;
	return *type == typeid(std::exception) ? static_cast<std::exception *>(thrown)->what() : "";
}

} // namespace

WEAK void *__cxa_allocate_exception(size_t size) noexcept
{
	void *thrown = std::malloc(size);
	if (thrown == nullptr)
		std::terminate();
	return thrown;
}

WEAK void __cxa_free_exception(void *thrown) noexcept { std::free(thrown); }

WEAK void __cxa_throw(void *thrown, std::type_info *type, void *(*)(void *))
{
	const char *name = __cxa_demangle(type->name(), nullptr, nullptr, nullptr), *text = what(thrown, type);
	std::fprintf(stderr, "The program threw %s%s%s\nIn Sheaf's sandbox, throw ends the program: no catch runs.\n",
		     name != nullptr ? name : type->name(), *text != '\0' ? ": " : ".", text);
	std::exit(exit_throw);
}

// Nothing is ever caught, so there is nothing to throw again.
WEAK void __cxa_rethrow() { std::terminate(); }
