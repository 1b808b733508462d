"""Checks joblib, and pools with numpy. This also passes in native Python, if both are installed."""

import multiprocessing as mp

import numpy as np
from joblib import Parallel, delayed, parallel_backend

grid, rng, shared = np.zeros(3), np.random.default_rng(1), np.frombuffer(mp.RawArray("d", 3))


def add(values, n):
    values += n
    return values.sum()


def draw():
    return np.random.randn()


def meddle(n):
    np.random.seed(n)
    rng.random()
    shared[n] = n
    return add(grid[:2], n)


np.random.seed(1)
normals = np.random.RandomState(1).randn(3).tolist()
assert np.random.randn() == normals[0]  # the next one is now cached
with mp.get_context("fork").Pool(1) as pool:
    assert [pool.apply(draw), pool.apply(draw)] == normals[1:]
    assert pool.map(meddle, [1, 2]) == [2, 6]
assert shared.tolist() == [0, 1, 2]
assert Parallel(n_jobs=2, batch_size=1)(delayed(meddle)(n) for n in (1, 2)) == [2, 4]
assert Parallel(n_jobs=2)(delayed(add)(grid, n=n) for n in (1, 2)) == [3, 6]
assert not grid.any()
assert rng.random() == np.random.default_rng(1).random()
assert [draw(), draw()] == normals[1:]

with Parallel(-1, return_as="generator") as parallel:
    assert list(parallel(delayed(lambda n: -n)(n) for n in range(3))) == [0, -1, -2]

calls = [delayed(add)(grid, 1)]
Parallel()(calls)
Parallel(2, prefer="threads")(calls)
Parallel(2, require="sharedmem")(calls)
with parallel_backend("threading"):
    Parallel()(calls)
assert grid.tolist() == [4, 4, 4]

with np.errstate(divide="raise"):  # only a sequential loop runs in the caller's thread
    loops = Parallel(), Parallel(1, "threading"), Parallel(2, "sequential"), Parallel(2, "threading")
    assert [loop([delayed(np.geterr)()])[0]["divide"] for loop in loops] == ["raise", "raise", "raise", "warn"]
