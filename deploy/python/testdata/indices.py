"""numpy's indices and counts have 64 bits. This script also passes in native Python on x86-64 Linux."""

import sys

import numpy as np
from numpy.testing import assert_array_equal, assert_raises


def same(got, want):
    assert_array_equal(got, np.array(want, np.int64), strict=True)


numbers = np.arange(100_000)
counts, ranks = np.bincount(numbers % 2), numbers.argsort()
same((counts * (counts - 1)).sum(), 4_999_900_000)
same(((ranks - ranks[::-1]) ** 2).sum(), 333_333_333_300_000)
same(np.ravel_multi_index((99_999, 7), (100_000, 100_000)), 9_999_900_007)
same(np.unravel_index([9_999_900_007], (100_000, 100_000), order="F"), [[7], [99_999]])
same(np.argpartition([5, 3, 4], 1), [1, 2, 0])
same(np.unique([7, 5], return_index=True, return_inverse=True, return_counts=True), [[5, 7], [1, 0], [1, 0], [1, 1]])
same(np.random.RandomState(1).zipf(1.05, 20).max(), 1_441_678_111_643_711_488)
assert type(np.matrix([[2, 1]]).argsort()) is np.matrix

for dtype in np.int64, np.uint32, np.int32:
    out = np.full(2, np.iinfo(dtype).max, dtype)
    assert np.eye(2).argmin(0, out=out) is out
    assert out.tolist() == [1, 0]

assert {np.dtype(name).type for name in (*"lnp", "intp", "long", np.intp, np.long, np.int_)} == {np.int64}
assert {np.dtype(name).type for name in (*"LNP", "uintp", "ulong", np.uintp, np.ulong, np.uint)} == {np.uint64}
for dtype in np.int32, np.uint32, np.int64, np.uint64:
    for one in dtype(1), np.ones(1, dtype):
        assert np.dtype(one.dtype.char) == np.dtype(memoryview(one).format) == dtype
    records = np.ones(1, [("a", dtype), ("b", dtype)])
    assert np.asarray(memoryview(records)).dtype == records.dtype

for source in "efd":
    for target in "BHIQ":
        assert np.array([-1.5, 3.5], source).astype(target).tolist() == [np.iinfo(target).max, 3]

# Truncation would turn HUGE into the valid index 0.
HUGE = 2**48
ERRORS = (IndexError, MemoryError, OverflowError, TypeError, ValueError)
USES = [
    lambda a, i: a[i],
    lambda a, i: a[None][0, i],
    lambda a, i: a.__setitem__(i, 1),
    lambda a, i: a.flat[i],
    lambda a, i: a.flat.__setitem__(i, 1),
    lambda a, i: a.put(i, 1),
    lambda a, i: a.searchsorted(1, sorter=i),
    lambda a, i: np.add.at(a, i, 1),
    lambda a, i: np.bincount(i),
    lambda a, i: np.choose(i, a),
    lambda a, i: np.insert(a, i, 1),
    lambda a, i: np.ravel_multi_index([i], a.shape),
    lambda a, i: np.unravel_index(i, a.shape),
    np.add.reduceat,
    np.argpartition,
    np.delete,
    np.repeat,
    np.take,
]
arrays = [np.array([HUGE], dtype) for dtype in ("i8", "u8", ">i8")]
for use in USES:
    for dtype in "i8", ">i8", "u4", "i1":
        use(np.ones(1), np.zeros(1, dtype))
    for index in HUGE, np.int64(HUGE), [HUGE], [-HUGE], *arrays, arrays[:1], np.diag([0, HUGE, 0])[:, :2]:
        assert_raises(ERRORS, use, np.ones(1), index)
assert_raises(IndexError, np.take, [1], np.array([2**32 - 1], np.uint32))
assert_raises(ERRORS, np.strings.multiply, np.array("a", "T"), HUGE)
assert_raises(ERRORS, np.strings.expandtabs, "\t", HUGE)

if sys.platform == "wasi":  # a native machine may have the memory for these
    assert_raises(ValueError, np.repeat, np.ones(2**16), 2**16)
    assert_raises(ValueError, np.bincount, [2**31 - 1])
