// A library that waits for a thread while it is being loaded, and so while the dynamic linker's lock is held.
#include <poll.h>
#include <thread>

__attribute__((constructor)) static void start() { std::thread(poll, nullptr, 0, 1).join(); }
