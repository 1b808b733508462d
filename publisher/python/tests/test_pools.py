"""Functions that use pools run in the sandbox."""

import multiprocessing
import os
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


def test_batches_of_a_script_draw_different_numbers(tmp_path):
    script = tmp_path / "draw.py"
    script.write_text(
        "import getpass, multiprocessing, os, random, socket, time\n"
        "def draw(_): return random.Random(os.getpid()).random()\n"
        "print('#', getpass.getuser(), socket.gethostname())\n"
        "print(random.random(), time.time(), *multiprocessing.Pool(2).map(draw, [1, 2], 1))\n"
    )
    batches = [sheaf.local(seed=0, progress=False).map(script, i=i).results() for i in ([1, 2], [3, 4])]
    assert len({number for batch in batches for row in batch for number in row.values()}) == 16


def draw():
    import numpy

    return numpy.random.rand()


def test_successive_pools_draw_different_numbers():
    def f(_):
        return len({Pool(1).apply(draw) for _ in range(3)})

    assert list(sheaf.local().map(f, range(2), chunksize=2)) == [3, 3]


def test_numbers_do_not_depend_on_who_imports_numpy():
    def f(method):
        with multiprocessing.get_context(method).Pool() as pool, Pool() as other:
            return pool.apply(draw), draw(), other.apply(draw), os.urandom(4)

    alone, packed = (sheaf.local(seed=1).map(f, method=["fork", "spawn", "fork"], chunksize=n) for n in (1, 3))
    assert alone.results() == packed.results()


def test_a_growing_cache_stays_with_its_worker():
    memo, own = {}, []

    def fill(n):
        memo.update(dict.fromkeys(range(4000 * n)))
        own.extend(range(4000))

    def f():
        with Pool() as pool:
            for n in range(5):
                pool.apply(fill, [n])
                own.append(n)
        return len(memo), own

    assert sheaf.local().submit(f).result() == (0, [0, 1, 2, 3, 4])
