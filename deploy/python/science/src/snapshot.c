/* The large runtimes import their libraries when they are built. The module as linked does only that, and writes its
 * memory to standard output. The program in ../../finish makes this the initial memory of the runtime that tasks run. */
#include <Python.h>

#include "../../src/runtime.h"

void __wasm_call_ctors(void);

static PyObject *preload;

static PyObject *take_snapshot(void)
{
	__wasm_call_ctors(); /* only now, because those of extension modules may use Python */
	PySys_SetObject("path", Py_BuildValue("[s]", "/site"));
	preload = PyImport_ImportModule("_preload");
	if (preload == NULL || PyObject_CallMethod(preload, "load", NULL) == NULL)
		return NULL;
	files_changed = false;
	const char *volatile start = NULL; /* address 0 is valid here */
	size_t size = __builtin_wasm_memory_size(0) << 16;
	_Exit(write(STDOUT_FILENO, start, size) != (ssize_t)size);
}

static PyObject *list_of(char **strings)
{
	PyObject *list = PyList_New(0);
	for (; list != NULL && *strings != NULL; strings++) {
		PyObject *item = PyBytes_FromString(*strings);
		if (item == NULL || PyList_Append(list, item) != 0)
			Py_CLEAR(list);
		Py_XDECREF(item);
	}
	return list;
}

/* Returns NULL if Python raised an exception. */
PyObject *use_snapshot(char **argv)
{
	extern char **environ;
	return preload == NULL ? take_snapshot() : PyObject_CallMethod(preload, "resume", "NN", list_of(argv), list_of(environ));
}
