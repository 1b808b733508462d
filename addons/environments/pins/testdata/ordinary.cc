// Uses the C and C++ interfaces that Python does not. See ordinary.py for the lines that start with "own".
#include <cassert>
#include <dirent.h>
#include <dlfcn.h>
#include <fstream>
#include <future>
#include <iostream>
#include <random>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

using namespace std::chrono_literals;

static void own(auto value) { std::cout << "own " << value << std::endl; }

static uint64_t entropy()
{
	uint64_t n;
	assert(getentropy(&n, sizeof n) == 0);
	return n;
}

static void draw()
{
	uint64_t n = 0;
	own(std::random_device()());
	syscall(SYS_getrandom, &n, sizeof n, 0), own(n);
	std::ifstream("/dev/urandom").read((char *)&n, sizeof n), own(n);
	FILE *device = fopen("/dev/random", "r");
	fread(&n, sizeof n, 1, device), own(n);
	fclose(device);
	char file[] = "/tmp/XXXXXX.txt", dir[] = "/tmp/XXXXXX";
	assert(mkstemps(file, 4) >= 0 && mkdtemp(dir));
	own(file), own(dir);
}

static void start_children(char *self)
{
	char *arguments[] = {self, self, nullptr};
	std::string command = std::string(self) + " child";
	assert(system(command.c_str()) == 0 && pclose(popen(command.c_str(), "w")) == 0);
	assert(posix_spawn(nullptr, self, nullptr, nullptr, arguments, environ) == 0);
	wait(nullptr);
	if (fork() == 0)
		own(entropy()), execle(self, self, self, nullptr, environ);
	wait(nullptr);
	if (fork() == 0) // as a static program would
		unsetenv("SHEAF_LINEAGE"), syscall(SYS_execve, self, arguments, environ);
	wait(nullptr);
	std::thread([] { own(entropy()); }).join();
}

static void check_deadline(auto deadline)
{
	std::timed_mutex mutex;
	std::unique_lock held(mutex);
	std::thread([&] { assert(!mutex.try_lock_until(deadline)); }).join();
	assert(std::condition_variable_any().wait_until(held, deadline) == std::cv_status::timeout);
	std::promise<void> never;
	assert(never.get_future().wait_until(deadline + 20ms) == std::future_status::timeout);
	assert(std::async(std::launch::async, usleep, 20000).wait_until(deadline + 1h) == std::future_status::ready);
}

static void check_listing()
{
	DIR *dir = opendir("/");
	assert(std::string(readdir(dir)->d_name) == ".");
	long second = telldir(dir);
	for (std::string last; dirent *entry = readdir(dir); last = entry->d_name)
		assert(last < entry->d_name);
	seekdir(dir, second);
	assert(std::string(readdir(dir)->d_name) == "..");
	rewinddir(dir);
	assert(std::string(readdir(dir)->d_name) == ".");
	closedir(dir);
}

static void check_reseeding()
{
	auto reseed = (void (*)(const char *, size_t))dlsym(RTLD_DEFAULT, "sheaf_reseed");
	auto after = [&](const char *key) { return reseed(key, 1), std::pair(entropy(), time(nullptr)); };
	assert(after("a") == after("a") && after("a") != after("b"));
}

int main(int count, char **arguments)
{
	own(entropy());
	if (count > 1) {
		own(time(nullptr));
		own(std::chrono::steady_clock::now().time_since_epoch() / 1ms);
		return 0;
	}
	for (int i = 0; i < 2; i++)
		draw(), start_children(arguments[0]);
	check_deadline(std::chrono::steady_clock::now() + 20ms);
	check_deadline(std::chrono::system_clock::now() + 20ms);
	check_listing();
	check_reseeding();
	assert(sched_getaffinity(0, sizeof(cpu_set_t), nullptr) == -1 && errno == EFAULT);
	alarm(60);
	assert(dlopen("/in/plugin.so", RTLD_NOW));
}
