"""The libraries are there, and give what they give on a 64-bit machine."""

import importlib
import importlib.util
import pickle

import numpy as np
from numpy.testing import assert_allclose, assert_raises

for name in ("ast", "bz2", "decimal", "gzip", "hashlib", "inspect", "py_compile", "unicodedata", "zipfile", "zlib"):
    importlib.import_module(name)
for name in ("pandas", "scipy", "mpi4py", "ssl", "ctypes"):
    assert importlib.util.find_spec(name) is None
exec("from numpy import *", {})  # noqa: S102

assert np.arange(100_000).sum() == 4_999_950_000
assert np.array([1]).dtype == np.zeros(1, int).dtype == np.random.poisson(1, 1).dtype == np.int64
assert np.repeat([7, 8], np.array([1, 2])).tolist() == [7, 8, 8]
assert_raises(IndexError, np.repeat, [7], np.array([2**32 + 1]))
assert np.random.default_rng(1).random() == 0.5118216247002567
assert np.random.RandomState(1).randint(100, size=3).tolist() == [37, 12, 72]
assert np.random.default_rng(1).choice(10**15, 2, replace=False).min() > 2**32

assert_raises(np.linalg.LinAlgError, np.linalg.inv, np.ones((2, 2)))
assert_allclose(np.linalg.solve([[2, 1], [1, 3]], [3, 5]), [0.8, 1.4])
assert_allclose(np.fft.fft([0, 1, 0, 0]), [1, -1j, -1, 1j])
assert_allclose(np.polynomial.Polynomial([-4, 0, 1]).roots(), [-2, 2])
assert pickle.loads(pickle.dumps(np.ma.masked_less([1, 2, 4], 2))).mean() == 3

for scalar in np.int64(2**62), np.uint32(2**32 - 1), np.int8(-1), np.float32(0.1), np.half(0.5), np.complex64(0.1j):
    assert hash(scalar) == hash(scalar.item())
assert str(np.float64(0.1)) == "0.1"  # printing passes sys.maxsize to C
assert_raises(MemoryError, np.strings.multiply, "abcd", 2**30)
