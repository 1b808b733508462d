/*
 * Converts between the 64-bit indices that Python code sees and the 32-bit npy_intp of numpy's C code.
 * See numpy-5-indices.patch.
 */

#include "lowlevel_strided_loops.h"

/* Returns an array of npy_intp as int64. Steals the reference, and passes NULL on. */
static inline PyObject *widen_indices(PyObject *narrow) {
	if (narrow == NULL) {
		return NULL;
	}
	PyObject *wide = PyArray_Cast((PyArrayObject *)narrow, NPY_INT64);
	Py_DECREF(narrow);
	return wide;
}

/* Applies widen_indices to each array in a new tuple. */
static inline PyObject *widen_each(PyObject *tuple) {
	for (Py_ssize_t i = 0; tuple != NULL && i < PyTuple_GET_SIZE(tuple); i++) {
		PyObject *wide = widen_indices(Py_NewRef(PyTuple_GET_ITEM(tuple, i)));
		if (wide == NULL || PyTuple_SetItem(tuple, i, wide) < 0) {
			Py_CLEAR(tuple);
		}
	}
	return tuple;
}

/* Raises IndexError and returns -1 if an array of integers has a value that does not fit npy_intp. */
static inline int check_indices(PyArrayObject *array) {
	if (PyArray_CanCastSafely(PyArray_TYPE(array), NPY_INTP) || PyArray_SIZE(array) == 0) {
		return 0;
	}
	PyArrayObject *wide = (PyArrayObject *)PyArray_FromArray(
		array, PyArray_DescrFromType(NPY_INT64), NPY_ARRAY_ALIGNED | NPY_ARRAY_FORCECAST | NPY_ARRAY_ENSUREARRAY);
	int axis, ndim;
	npy_intp shape[NPY_MAXDIMS], strides[NPY_MAXDIMS], position[NPY_MAXDIMS];
	char *row;
	if (wide == NULL || PyArray_PrepareOneRawArrayIter(PyArray_NDIM(wide), PyArray_DIMS(wide), PyArray_BYTES(wide),
					PyArray_STRIDES(wide), &ndim, shape, &row, strides) < 0) {
		Py_XDECREF(wide);
		return -1;
	}
	NPY_RAW_ITER_START(axis, ndim, position, shape) {
		for (npy_intp i = 0; i < shape[0]; i++) {
			npy_int64 value = *(npy_int64 *)(row + i * strides[0]);
			if (value != (npy_intp)value) {
				PyErr_Format(PyExc_IndexError,
					"index or count %lld is out of bounds: arrays in Sheaf's sandbox have fewer than 2**31 elements",
					value);
				Py_DECREF(wide);
				return -1;
			}
		}
	} NPY_RAW_ITER_ONE_NEXT(axis, ndim, position, shape, row, strides);
	Py_DECREF(wide);
	return 0;
}

/* Replaces PyArray_FromAny where type is npy_intp. It accepts what a 64-bit machine accepts, and never truncates. */
static inline PyObject *narrow_indices(PyObject *object, PyArray_Descr *type, int min_depth, int max_depth, int flags) {
	if (PyArray_Check(object) && PyArray_CanCastSafely(PyArray_TYPE((PyArrayObject *)object), NPY_INTP)) {
		return PyArray_FromAny(object, type, min_depth, max_depth, flags, NULL);
	}
	int casting = flags & ~NPY_ARRAY_CARRAY;  /* only the final copy needs the layout */
	PyArrayObject *wide =
		(PyArrayObject *)PyArray_FromAny(object, PyArray_DescrFromType(NPY_INT64), min_depth, max_depth, casting, NULL);
	if (wide == NULL || check_indices(wide) < 0) {
		Py_XDECREF(wide);
		Py_DECREF(type);
		return NULL;
	}
	PyObject *narrow = PyArray_FromArray(wide, type, flags | NPY_ARRAY_FORCECAST);
	Py_DECREF(wide);
	return narrow;
}
