/* The module _rewind, which takes the place of fork() for tasks that make many calls.
 *
 *   mark()              At the next yield of steps(), copies all variables and the heap.
 *   rewind(note, keep)  At the next yield, copies them back, so that the script continues after the mark's yield.
 *                       Unless keep is true, the mark is then gone.
 *   note()              Returns that note, which is empty at first, and whether files changed before the rewind.
 *   writing()           Reports whether a changed file may still be open.
 *   ambient(bytes)      Replaces the state in ambient.c, and returns the previous state.
 *
 * Between two steps the C stack is empty, so memory holds the whole interpreter. */
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "runtime.h"

enum { PAGE = 64 << 10, MAX_NOTE = 4 << 10 };

extern char variables[]; /* from library.s: everything below is constant, or the stack */

/* These are volatile because a rewind changes them without the compiler's knowledge. */
volatile bool marked;
static volatile enum { NOTHING, MARK, REWIND, RELEASE } request;
static char *volatile top;     /* of the heap; the memory above it is zero */
static char *volatile copy;    /* the heap ended here at the mark */
static char *volatile skipped; /* the reserve at the mark, whose contents do not matter */

/* The only data that survives a rewind. */
static struct note {
	Py_ssize_t size;
	bool files_changed;
	char text[MAX_NOTE];
} note;

/* Memory cannot shrink, so the heap needs a top that a rewind can lower. */
void *__wrap_sbrk(intptr_t more)
{
	uint64_t size = (uint64_t)__builtin_wasm_memory_size(0) * PAGE;
	if (top == NULL)
		top = (char *)(uintptr_t)size;
	uint64_t end = (uint64_t)(uintptr_t)top + (uintptr_t)more;
	if (end > UINTPTR_MAX || (end > size && __builtin_wasm_memory_grow(0, (end - size + PAGE - 1) / PAGE) == SIZE_MAX)) {
		if (marked) { /* without the copy, the call might have had enough */
			fputs("The task has too little memory for several calls.\n", stderr);
			_Exit(1);
		}
		return errno = ENOMEM, (void *)-1;
	}
	top += more;
	return top - more;
}

static void save(void)
{
	marked = true;
	skipped = reserve;
	note.size = 0;
	keep_files();
	copy = __wrap_sbrk((top - variables + PAGE - 1) / PAGE * PAGE);
	memcpy(copy, variables, copy - variables);
}

static void restore(bool keep)
{
	rewind_files();
	note.files_changed = files_changed;
	struct note carried = note;
	char *used = top, *rest = variables;
	if (skipped != NULL) {
		rest = skipped + RESERVE;
		memcpy(variables, copy, skipped - variables);
	}
	memcpy(rest, copy + (rest - variables), copy - rest);
	note = carried;
	marked = keep;
	if (!keep)
		top = copy;
	__builtin_memset(top, 0, used - top);
}

void between_steps(void)
{
	int requested = request;
	request = NOTHING;
	if (requested == MARK)
		save();
	else if (requested != NOTHING)
		restore(requested == REWIND);
}

static PyObject *py_mark(PyObject *module, PyObject *unused)
{
	if (marked || files_changed)
		return PyErr_Format(PyExc_RuntimeError, "calls cannot share a task if loading them writes files");
	request = MARK;
	Py_RETURN_NONE;
}

static PyObject *py_rewind(PyObject *module, PyObject *args)
{
	const char *text;
	Py_ssize_t size;
	int keep;
	if (!PyArg_ParseTuple(args, "y#p", &text, &size, &keep))
		return NULL;
	if (!marked || size > MAX_NOTE)
		return PyErr_Format(PyExc_RuntimeError, "there is no mark, or the note is too long");
	note.size = size;
	memcpy(note.text, text, size);
	request = keep ? REWIND : RELEASE;
	Py_RETURN_NONE;
}

static PyObject *py_note(PyObject *module, PyObject *unused)
{
	return Py_BuildValue("y#i", note.text, note.size, note.files_changed);
}

static PyObject *py_writing(PyObject *module, PyObject *unused) { return PyBool_FromLong(files_changed && files_open()); }

static PyObject *py_ambient(PyObject *module, PyObject *bytes)
{
	struct ambient state;
	if (!PyBytes_Check(bytes) || PyBytes_GET_SIZE(bytes) != sizeof state)
		return PyErr_Format(PyExc_ValueError, "expected %zu bytes", sizeof state);
	memcpy(&state, PyBytes_AS_STRING(bytes), sizeof state);
	state = swap_ambient(state);
	return PyBytes_FromStringAndSize((char *)&state, sizeof state);
}

static PyObject *create_module(void)
{
	static PyMethodDef functions[] = {
		{"mark", py_mark, METH_NOARGS}, {"rewind", py_rewind, METH_VARARGS},
		{"note", py_note, METH_NOARGS}, {"ambient", py_ambient, METH_O},
		{"writing", py_writing, METH_NOARGS}, {NULL},
	};
	static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_rewind", NULL, -1, functions};
	return PyModule_Create(&module);
}

void add_rewind(void) { PyImport_AppendInittab("_rewind", create_module); }
