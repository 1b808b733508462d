/* python.wasm: CPython as a program in steps.
 *
 *   python.wasm /in/model.py ARGS
 *   python.wasm -c CODE ARGS
 *
 * main runs the script. If that leaves a generator steps() to us, each step goes on to its next yield. */
#include <Python.h>

#include "runtime.h"

#define EXPORT(name) __attribute__((export_name(name)))
__attribute__((import_module("sheaf"), import_name("progress"))) void progress(double done);

void add_modules(void); /* written by freeze.py */
PyObject *use_snapshot(char **argv); /* in science/src, for the large runtimes */

static PyObject *steps; /* the script's generator, or None */

/* A traceback needs memory when there is none, so some is kept back until then. */
char *reserve;

/* The probe is larger than the reserve, so that a second report of the same failure does not take the reserve back. */
static void release_reserve_if_full(void)
{
	void *volatile probe = malloc((size_t)2 * RESERVE);
	free(reserve);
	reserve = probe != NULL ? realloc(probe, RESERVE) : NULL;
}

/* Lists, tuples and other containers report a failure through this function. */
PyObject *__real__PyErr_NoMemory(PyThreadState *thread);
PyObject *__wrap__PyErr_NoMemory(PyThreadState *thread)
{
	release_reserve_if_full();
	return __real__PyErr_NoMemory(thread);
}

PyObject *__wrap_PyErr_NoMemory(void) { return __wrap__PyErr_NoMemory(PyThreadState_Get()); }

/* CPython 3.11.2 clears a thread under a lock that freeing a threading.local takes again, and would never end. */
void __real__PyInterpreterState_Clear(PyThreadState *thread);
void __wrap__PyInterpreterState_Clear(PyThreadState *thread)
{
	Py_CLEAR(thread->dict);
	Py_CLEAR(thread->context);
	__real__PyInterpreterState_Clear(thread);
}

/* Returns what a call of Python returned, or ends the program as its exception demands. */
static PyObject *checked(PyObject *result)
{
	if (result != NULL)
		return result;
	if (PyErr_ExceptionMatches(PyExc_MemoryError))
		fputs("The task is out of memory: raise limits.memory in the job file, or --memory. The most is 4GiB; split larger data among tasks.\n", stderr);
	PyErr_Print();
	Py_Exit(1);
}

static void must(PyStatus status)
{
	if (PyStatus_Exception(status))
		Py_ExitStatusException(status);
}

static void start_interpreter(int argc, char **argv)
{
	PyPreConfig pre;
	PyPreConfig_InitIsolatedConfig(&pre);
	pre.utf8_mode = 1;
	must(Py_PreInitialize(&pre));
	add_modules();
	add_rewind();
	add_numba();

	PyConfig c;
	PyConfig_InitIsolatedConfig(&c);
	c.use_frozen_modules = 1;
	c.use_hash_seed = 1; /* sets have one order in every task */
	c.hash_seed = 0;
	c.site_import = 0;
	c.write_bytecode = 0;
	c.module_search_paths_set = 1;
	must(PyConfig_SetString(&c, &c.home, L"/"));
	must(PyConfig_SetBytesArgv(&c, argc, argv));
	must(Py_InitializeFromConfig(&c));
	PyConfig_Clear(&c);
}

int main(int argc, char **argv)
{
	int inline_code = argc > 1 && strcmp(argv[1], "-c") == 0;
	if (argc < 2 + inline_code) {
		fputs("Python needs a script: give it /in/SCRIPT.py or -c CODE, then the script's arguments.\n", stderr);
		exit(2);
	}
	start_ambient(argv + 2);
	if (!Py_IsInitialized()) {
		reserve = malloc(RESERVE);
		start_interpreter(argc - 1, argv + 1);
	}
#ifdef SNAPSHOT
	checked(use_snapshot(argv + 1));
#endif

	/* The script is run from here, so that its tracebacks show no frame of ours. */
	PyObject *task = checked(PyImport_ImportModule("_task"));
	PyObject *source = checked(PyObject_CallMethod(task, "prepare", NULL));
	PyObject *code = checked(Py_CompileString(PyBytes_AsString(source), inline_code ? "<string>" : argv[1], Py_file_input));
	PyObject *globals = PyModule_GetDict(checked(PyImport_AddModule("__main__")));
	checked(PyEval_EvalCode(code, globals, globals));
	steps = checked(PyObject_CallMethod(task, "steps", "OO", code, globals));
	return 0;
}

EXPORT("init") void sheaf_init(void) {}

EXPORT("step") int sheaf_step(void)
{
	if (steps == Py_None)
		return 1;
	PyObject *done = PyIter_Next(steps);
	if (done == NULL && !PyErr_Occurred())
		return 1;
	checked(done);
	if (PyFloat_Check(done))
		progress(PyFloat_AS_DOUBLE(done));
	Py_DECREF(done);
	between_steps();
	return 0;
}

EXPORT("result") void sheaf_result(void)
{
	Py_DECREF(steps);
	Py_Exit(0);
}

/* The linker's own _start would prepare the C library anew at each step. */
void __wasm_call_ctors(void);
void __wasilibc_initialize_environ(void);
int __main_void(void);

EXPORT("_start") void _start(void)
{
#ifdef SNAPSHOT
	__wasilibc_initialize_environ();
#else
	__wasm_call_ctors();
#endif
	__main_void();
}
