"""Functions that use pools run in the sandbox."""

import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import Pool, cpu_count

import sheaf

seen = []


def square(n):
    seen.append(n)
    return n * n


def with_pools(n):
    from joblib import Parallel, delayed

    with Pool(cpu_count()) as pool, multiprocessing.get_context("spawn").Pool() as other, ProcessPoolExecutor() as ex:
        results = [list(each.map(square, range(n))) for each in (pool, other, ex)]
    return [*results, Parallel(2)(delayed(square)(i) for i in range(n))], seen


def test_pools_run_as_loops():
    assert sheaf.local().submit(with_pools, 3).result() == ([[0, 1, 4]] * 4, [])
