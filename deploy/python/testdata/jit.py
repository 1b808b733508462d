"""numba's decorators. Except for the refusals, these are the results of the real numba."""

import random
import sys
from importlib.util import find_spec
from multiprocessing import Pool, Process, Queue
from random import getrandbits

import numpy as np

if sys.platform == "wasi":
    assert not find_spec("numba")
    try:
        exec("import numba")  # noqa: S102 - like a module of the script's own
    except ImportError:
        numba = None
    assert not numba, "code that can do without numba must take its own fallback"

from numba import float64, int8, int64, jit, njit, objmode, prange, uint64, vectorize
from numba.experimental import jitclass
from numba.typed import Dict, List


@njit(parallel=False, fastmath=True)
def total(values):
    result = 0
    for i in prange(len(values)):
        result += values[i]
    return result


@jitclass([("values", float64[:])])
class Bag:
    def __init__(self, n):
        self.values = np.ones(n, float64)

    def sum(self):
        return total(self.values)


@jitclass([("small", int8), ("state", uint64)])
class Counter:
    whole: int

    def __init__(self):
        self.small, self.whole = 120, 7 / 2
        self.small += 10
        self.state = uint64(2**63 + 1)
        self.state <<= uint64(1)


assert (Counter().small, Counter().whole, Counter().state) == (-126, 3, 2)
assert njit("f8(i8)")(lambda x: x)(x=2.5) == 2
square = vectorize(["f4(f4)", "f8(f8)"])(lambda x: x * x)
assert [square(np.ones((2, 3), kind)).dtype for kind in ("f4", "i8", "i1")] == ["f4", "f8", "f4"]
assert vectorize(lambda x: x * x)(np.float32([0.1])).dtype == "f4"
assert repr([total(np.arange(4)), total(List([1, 2])), Bag(2).sum()]) == "[6, 3, 2.0]"
assert Pool(1).map(total, [np.ones(2)]) == [2]
assert jit("int64(float64)")(lambda x: x / 2)(5) == 2
assert njit(float64(int8))(lambda x: x * x)(100) == 10_000
assert vectorize(lambda x: 0 if x < 1 else x / 2)(np.arange(2)).tolist() == [0, 0.5]
assert vectorize(["f4(f4, f4)"])(lambda a, b: a + b)(np.ones(2, "f4"), np.float32(1)).dtype == "f4"
assert [total(np.ones(300, kind)) for kind in "?bB"] == [300] * 3
assert njit(lambda x: (x[0] > 0) + (x[1] > 0))(np.ones(2)) == 2
assert njit(lambda x: (x[0] << 8, x[0] ** 2, -2 * x[0], x[0] + x[0]))(np.uint8([200])) == (51200, 40000, -400, 400)
assert total(np.float32([2**24, 1])) == 2**24 + 1
assert repr([np.True_ + np.True_, 2 * np.int8(1), np.int8(2) * [0]]) == "[np.True_, np.int8(2), [0, 0]]"
np.testing.assert_raises(ZeroDivisionError, njit(lambda x: x[0] // x[0]), np.arange(1))


@njit
def seed(n):
    np.random.seed(n)
    random.seed(n)


@njit
def draw():
    return np.random.random(), random.random()


@njit
def stream():
    yield np.random.ranf()


@njit
def mixed():
    with objmode(outer="f8"):
        outer = random.random()
    return outer, random.random(), np.random.random()


FIRST, SECOND = 0.417022004702574, 0.7203244934421581  # numpy's numbers for the seed 1
random.seed(2)
np.random.seed(2)
seed(2**32 + 1)
assert mixed() == (random.Random(2).random(), FIRST, FIRST)
assert draw() == (SECOND, SECOND)
assert np.random.random() == np.random.RandomState(2).random()
seed(1)
assert [*stream(), *vectorize(["f8(f8)"])(lambda x: x * np.random.rand())(np.ones(1))] == [FIRST, SECOND]
assert njit(lambda: getrandbits(32))() == 1791095845
np.random.seed(1)
assert jit(forceobj=True)(lambda: np.random.rand())() == FIRST

seed(1)
drawn = Queue()
for _ in range(2):
    worker = Process(target=lambda: drawn.put(draw()))
    worker.start()
    worker.join()
numbers = [*drawn.get(), *drawn.get(), *Pool(1).apply(draw), *Pool(1).apply(draw)]
assert len({FIRST, *numbers}) == 9
assert draw() == (FIRST, FIRST)
seed(1)
normal = njit(lambda: [random.gauss(0.0, 1.0), random.normalvariate(0.0, 1.0), random.gauss(0.0, 1.0)])
assert np.allclose(normal(), np.random.RandomState(1).normal(size=3))


@njit
def congruential(state, n):
    for _ in range(n):
        state = state * 6364136223846793005 + 1442695040888963407
        state ^= state >> 29
    return state % 1000003, state / 2**63


@njit
def splitmix(state):
    state += np.uint64(0x9E3779B97F4A7C15)
    z = (state ^ (state >> np.uint64(30))) * np.uint64(0xBF58476D1CE4E5B9)
    return (z ^ (z >> 27)) * 0x94D049BB133111EB


@njit
def advance(state):
    for _ in range(20):
        state[0] = state[0] * 1664525 + 1013904223
    return state[0]


assert congruential(1, 100) == (602413, 0.6047330340715273)
assert splitmix(np.uint64(2**63)) == 5196802824240132766
assert [advance(np.ones(1, kind)) for kind in ("i4", "u4", "i8", "u1")] == [-2012367787, 2282599509, 3940846845295440981, 85]
assert total(np.full(2, 2**62)) == -(2**63)
assert njit(lambda n: (n**40, n << 63, (n - 1) ** -1, ~(n > 0)))(3) == (3**40 - 2**64, -(2**63), 0, False)
assert vectorize(lambda n: 3 ** int(n))(np.array([1, 40])).tolist() == [3, 3**40 - 2**64]
assert njit(lambda x: x * 2)(np.int8([100])).tolist() == [200]
assert np.isnan(njit(lambda x: x**0.5)(-1.0))
np.testing.assert_raises(ZeroDivisionError, njit(lambda x: x[0] / x[0]), np.zeros(1))
assert njit(error_model="numpy")(lambda x: (1 / x, 1 // x))(0) == (np.inf, 0)

counts = Dict.empty(int64, int8)
counts[1] = 300
assert counts[1] == 44

scale = 2
scaled = njit(lambda x: x * scale)

if sys.platform == "wasi":
    np.testing.assert_raises_regex(OverflowError, "--requirements", njit(lambda n: pow(n, 50)), 3)
    assert scaled(1) == 2
    scale = 3
    np.testing.assert_raises_regex(RuntimeError, "scale has changed", scaled, 1)
    np.testing.assert_raises_regex(ImportError, "--requirements", exec, "from numba import cuda")
    np.testing.assert_raises_regex(NotImplementedError, "--requirements", njit, locals={"x": int8})
