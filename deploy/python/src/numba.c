/* The operators of numba's functions (see cpython-9-numba.patch). Wherever numba might not agree with Python and numpy,
 * they call the functions that _numba_arithmetic.py installs. */
#define Py_BUILD_CORE
#include <Python.h>
#include <internal/pycore_frame.h>
#include <opcode.h>

#include "runtime.h"

static PyObject *operate, *convert;
static PyTypeObject *int64, *uint64;

/* Sums and products of two such ints fit in 64 bits. */
static bool is_short(PyObject *x) { return PyLong_CheckExact(x) && Py_ABS(Py_SIZE(x)) <= 1; }

static bool is_signed(PyObject *x) { return is_short(x) || Py_IS_TYPE(x, int64); }

static bool is_real(PyObject *x) { return PyFloat_Check(x) || is_signed(x); }

static bool needs_no_help(int operation, PyObject *left, PyObject *right)
{
	switch (operation) {
	case NB_ADD: case NB_SUBTRACT: case NB_MULTIPLY: case NB_AND: case NB_OR: case NB_XOR:
		return (is_real(left) && is_real(right)) || (Py_IS_TYPE(left, uint64) && Py_IS_TYPE(right, uint64));
	case NB_TRUE_DIVIDE: case NB_FLOOR_DIVIDE: case NB_REMAINDER:
		return is_real(left) && is_real(right) && PyObject_IsTrue(right);
	case NB_POWER:
		return PyFloat_Check(left) && is_short(right) && Py_SIZE(right) > 0;
	default:
		return false;
	}
}

static bool is_unsigned(PyObject *x)
{
	return Py_IS_TYPE(x, uint64) || (PyLong_CheckExact(x) && Py_SIZE(x) > 2 && _PyLong_NumBits(x) == 64);
}

/* Refuses a signed result if the next instruction stores it over a uint64. */
static PyObject *check_carried(PyObject *result)
{
	const _PyInterpreterFrame *frame = PyThreadState_Get()->cframe->current_frame;
	const int variable = _Py_OPARG(frame->prev_instr[2]); /* after the operation's cache */
	PyObject *old = frame->localsplus[variable];
	if (old == NULL || !is_unsigned(old) || !(PyLong_CheckExact(result) || Py_IS_TYPE(result, int64)))
		return result;
	Py_DECREF(result);
	return PyErr_Format(PyExc_TypeError,
		"%U changes from uint64 to a signed integer, so numba would make it a float. "
		"Convert the operands with np.uint64() or np.int64(), so that it keeps one type.",
		PyTuple_GET_ITEM(frame->f_code->co_localsplusnames, variable));
}

PyObject *numba_operate(int oparg, binaryfunc plain, PyObject *left, PyObject *right)
{
	enum { CARRIED = 128 };
	PyObject *result = needs_no_help(oparg % 32 % NB_INPLACE_ADD, left, right)
		? plain(left, right)
		: PyObject_CallFunction(operate, "iOO", oparg % CARRIED, left, right);
	return result != NULL && oparg & CARRIED ? check_carried(result) : result;
}

/* numpy refuses to store an integer that does not fit, where numba drops its upper bits. */
int numba_store(PyObject *container, PyObject *key, PyObject *value)
{
	int failed = PyObject_SetItem(container, key, value);
	if (!failed || !PyErr_ExceptionMatches(PyExc_OverflowError))
		return failed;
	PyErr_Clear();
	PyObject *converted = PyObject_CallFunctionObjArgs(convert, container, value, NULL);
	if (converted == NULL)
		return -1;
	failed = PyObject_SetItem(container, key, converted);
	Py_DECREF(converted);
	return failed;
}

static PyObject *install(PyObject *module, PyObject *args)
{
	if (!PyArg_ParseTuple(args, "OOO!O!", &operate, &convert, &PyType_Type, &int64, &PyType_Type, &uint64))
		return NULL;
	Py_INCREF(args); /* keeps all four */
	Py_RETURN_NONE;
}

static PyObject *create_operators(void)
{
	static PyMethodDef functions[] = {{"install", install, METH_VARARGS}, {NULL}};
	static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_numba_operators", NULL, -1, functions};
	return PyModule_Create(&module);
}

void add_numba(void) { PyImport_AppendInittab("_numba_operators", create_operators); }
