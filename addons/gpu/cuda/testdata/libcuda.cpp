// A stand-in for NVIDIA's libcuda.so.1, for machines without a card. It runs matmul.cu on the processor, each thread as
// a coroutine, and refuses calls that the driver would refuse. So it tests the binding and the kernels' logic, but not
// what a card makes of the PTX.
//
// With -DCUDA_HEADER='"…/cuda.h"', the compiler holds its functions against NVIDIA's declarations.
#include <stdlib.h>
#include <string.h>
#include <ucontext.h>
#include <unistd.h>

#ifdef CUDA_HEADER
#include CUDA_HEADER
#else
enum CUresult {
	CUDA_SUCCESS = 0,
	CUDA_ERROR_INVALID_VALUE = 1,
	CUDA_ERROR_NOT_INITIALIZED = 3,
	CUDA_ERROR_INVALID_CONTEXT = 201,
	CUDA_ERROR_NOT_FOUND = 500,
	CUDA_ERROR_UNKNOWN = 999
};
using CUdevice = int;
using CUdeviceptr = unsigned long long;
using CUcontext = struct CUctx_st *;
using CUmodule = struct CUmod_st *;
using CUfunction = struct CUfunc_st *;
using CUstream = struct CUstream_st *;
#endif

static struct {
	unsigned x, y;
} thread, block;
static ucontext_t scheduler, *running;

#define KERNEL static
#define DEVICE static inline
#define SHARED
#define THREAD(axis) thread.axis
#define BLOCK(axis) block.axis
#define __syncthreads() swapcontext(running, &scheduler)
#include "../matmul.cu"

template <typename Factor, typename Bits>
static void call(void (*kernel)(const Factor *, const Factor *, Bits *, unsigned, unsigned), void **arguments)
{
	kernel(*(Factor **)arguments[0], *(Factor **)arguments[1], *(Bits **)arguments[2], *(unsigned *)arguments[3],
	       *(unsigned *)arguments[4]);
}

static struct CUfunc_st {
	const char *name;
	void (*run)(void **);
} functions[] = {
	{"matmul_i8", [](void **arguments) { call(matmul_i8, arguments); }},
	{"matmul_f32", [](void **arguments) { call(matmul_f32, arguments); }},
	{"matmul_f64", [](void **arguments) { call(matmul_f64, arguments); }},
};

static bool initialized, ended;
static pid_t owner; // the thread that has the context
static CUdeviceptr memory, memoryEnd;
static CUfunction launched;
static void **launchedWith;

// runBlock runs each thread up to its next barrier, in turns.
static void runBlock()
{
	static ucontext_t threads[HEIGHT][WIDTH];
	static char stacks[HEIGHT][WIDTH][32 << 10];
	ended = false;
	for (bool first = true; !ended; first = false)
		for (thread.y = 0; thread.y < HEIGHT; thread.y++)
			for (thread.x = 0; thread.x < WIDTH; thread.x++) {
				running = &threads[thread.y][thread.x];
				if (first) {
					getcontext(running);
					running->uc_stack = {stacks[thread.y][thread.x], 0, sizeof stacks[0][0]};
					running->uc_link = &scheduler;
					makecontext(running, [] { launched->run(launchedWith), ended = true; }, 0);
				}
				swapcontext(&scheduler, running);
			}
}

static CUresult ready(bool valid)
{
	if (!initialized)
		return CUDA_ERROR_NOT_INITIALIZED;
	return valid ? CUDA_SUCCESS : CUDA_ERROR_INVALID_VALUE;
}

static CUresult inContext(bool valid) { return owner == gettid() ? ready(valid) : CUDA_ERROR_INVALID_CONTEXT; }

static CUresult copy(void *to, const void *from, CUdeviceptr at, size_t size)
{
	CUresult result = inContext(at >= memory && at + size <= memoryEnd);
	if (result == CUDA_SUCCESS)
		memcpy(to, from, size);
	return result;
}

extern "C" {

#ifdef NO_DEVICE_FILES
CUresult cuInit(unsigned) { return CUDA_ERROR_UNKNOWN; }
#else
CUresult cuInit(unsigned flags) { return initialized = true, ready(flags == 0); }
#endif
CUresult cuDriverGetVersion(int *version) { return *version = 12040, CUDA_SUCCESS; }
CUresult cuGetErrorString(CUresult, const char **text) { return *text = "the stand-in refuses", CUDA_SUCCESS; }
CUresult cuDeviceGetCount(int *count) { return *count = 1, ready(true); }
CUresult cuDeviceGet(CUdevice *device, int index) { return *device = 7, ready(index == 0); }
CUresult cuDeviceGetName(char *name, int size, CUdevice device) { return strncpy(name, "Stand-in", size), ready(device == 7); }
CUresult cuCtxCreate_v2(CUcontext *, unsigned flags, CUdevice device) { return owner = gettid(), ready(flags == 4 && device == 7); }
CUresult cuCtxSynchronize() { return inContext(true); }
CUresult cuMemcpyHtoD_v2(CUdeviceptr to, const void *from, size_t size) { return copy((void *)to, from, to, size); }
CUresult cuMemcpyDtoH_v2(void *to, CUdeviceptr from, size_t size) { return copy(to, (void *)from, from, size); }

CUresult cuMemAlloc_v2(CUdeviceptr *address, size_t size)
{
	*address = memory = (CUdeviceptr)memset(malloc(size), 0xa5, size); // a card's memory holds anything
	memoryEnd = memory + size;
	return inContext(true);
}

CUresult cuModuleLoadData(CUmodule *module, const void *image)
{
	*module = (CUmodule)strdup((const char *)image);
	return inContext(strstr((const char *)image, ".target sm_") != nullptr);
}

CUresult cuModuleGetFunction(CUfunction *function, CUmodule module, const char *name)
{
	for (auto &f : functions)
		if (strcmp(f.name, name) == 0 && strstr((const char *)module, name))
			return *function = &f, inContext(true);
	return CUDA_ERROR_NOT_FOUND;
}

CUresult cuLaunchKernel(CUfunction function, unsigned gridX, unsigned gridY, unsigned gridZ, unsigned blockX, unsigned blockY,
			unsigned blockZ, unsigned shared, CUstream stream, void **arguments, void **extra)
{
	CUresult result = inContext(gridZ == 1 && blockX == WIDTH && blockY == HEIGHT && blockZ == 1 && !shared && !stream && !extra);
	launched = function, launchedWith = arguments;
	for (block.y = 0; block.y < gridY && result == CUDA_SUCCESS; block.y++)
		for (block.x = 0; block.x < gridX; block.x++)
			runBlock();
	return result;
}
}
