/* Lets _numba.py replace the operators of numpy's scalar types. */
#include <Python.h>

#include "runtime.h"

static PyObject *unfreeze(PyObject *module, PyObject *type)
{
	if (!PyType_Check(type))
		return PyErr_Format(PyExc_TypeError, "expected a type");
	((PyTypeObject *)type)->tp_flags &= ~Py_TPFLAGS_IMMUTABLETYPE;
	Py_RETURN_NONE;
}

static PyObject *create_unfreeze(void)
{
	static PyMethodDef functions[] = {{"unfreeze", unfreeze, METH_O}, {NULL}};
	static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_unfreeze", NULL, -1, functions};
	return PyModule_Create(&module);
}

void add_unfreeze(void) { PyImport_AppendInittab("_unfreeze", create_unfreeze); }
