"""numba's decorators. Except for the refusals, these are the results of the real numba."""

import random
import sys
from importlib.util import find_spec
from multiprocessing import Pool, Process, Queue
from random import getrandbits
from types import ModuleType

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

pixels = np.uint8([200, 200, 1, 2])
assert njit(lambda a: (sum(a), [sum(a[:n], 1) for n in range(2, 3)], a.sum()))(pixels) == (403, [401], 403)
assert njit(lambda a: (max(a[2], 0) - a[3], min(a[2], 9) - a[3], pow(a[0], a[3])))(pixels) == (-1, -1, 40000)
assert repr(njit(lambda a: (max(1, 0.5), max(a[0], 1), divmod(a[0], 2)))(np.uint64([7]))) == "(1.0, 7.0, (3.0, 1.0))"
assert njit(lambda n: (pow(n, 50), round(2.675, 2), round(2.5)))(3) == (6048575297968530377, 2.68, 2)
assert repr(njit(lambda a: (max(a), min(a[0], 1, 2.5), max((1, 0.5))))(pixels)) == "(200, 1.0, 1.0)"
assert njit(lambda a: divmod(a[0], -3))(pixels) == (-67, -1)
assert [round(x, 2) for x in [2.675]] == [2.67]

assert njit(lambda a: a + a)(pixels).tolist() == [144, 144, 2, 4]
assert njit(lambda a: (a + a) / 2)(pixels[2:]).tolist() == [1, 2]


@njit
def fnv(data):
    state = np.uint64(14695981039346656037)
    for byte in data:
        state ^= byte
        state = state * 1099511628211
        state = np.uint64(state)
        digit = state >> 3
        digit = digit % 10
    return state, digit


@njit
def mixed_signs(state):
    for _ in range(3):
        state = state * 31 + 1
    return state


@njit
def distributions():
    np.random.seed(1)
    r = np.random
    shaped = r.gamma(2.0, 3.0, (2, 1)).sum() + r.dirichlet(np.ones(3), 2)[1, 2] + r.beta(2.0, 3.0, size=2)[1]
    real = r.gamma(0.4) + r.standard_gamma(1.0) + r.chisquare(3.0) + r.f(3.0, 4.0) + r.standard_t(4.0)
    real += r.noncentral_chisquare(3.0, 2.0) + r.noncentral_chisquare(0.5, 2.0) + r.vonmises(0.0, 2.0)
    return shaped, real, r.negative_binomial(30, 0.4), r.hypergeometric(100, 80, 50), r.random()


assert fnv(pixels) == (7198319016745029650, 6)
assert np.allclose(distributions(), (8.136634120525144, 13.697719216469908, 34, 26, 0.9085351509197992), rtol=1e-12)

scale, table, config = 2, np.ones(100_000), ModuleType("config")
config.k = 1
scaled = njit(lambda x: x * scale)
configured = njit(lambda x: x * config.k)
look_up = njit(lambda i: table[i])
twice = njit(lambda i: table[i] + look_up(i))
assert (scaled(1), configured(1), twice(0)) == (2, 1, 2)
table[0] = 5
assert (twice(0), look_up(0), table[0]) == (2, 1, 5)
assert njit(lambda: table[0])() == 5

board = np.zeros(2)
peek = njit(lambda: board[0])


@jit(forceobj=True)
def interpret():
    peek()
    board[0] = 5


@njit
def escape():
    with objmode():
        peek()
        board[1] = 6


@njit
def overwrite():
    board[0] += 1


interpret()
assert board[0] == 5
escape()
assert board[1] == 6
np.testing.assert_raises_regex(Exception, "read-?only", overwrite)
assert njit(lambda x: (round(x, 2), round(1.5, 400), round(1.2345e-25, 27)))(1e308) == (1e308, 1.5, 1.23e-25)

factor, weights = 2, np.ones(1)


@njit("i8(i8)")
def power(n):
    return factor * power(n - 1) if n else 1


declared = [njit(["f8(f8)", "i8(i8)"])(lambda x: x * factor * weights[0]), vectorize(["f8(f8)"])(lambda x: x * factor)]
rare = njit(lambda: factor)
branch = njit(lambda n: rare() if n else 0)
undeclared = njit(lambda: factor * power(1))
branch(0)
factor = weights[0] = 3
assert njit("f8(f8)")(declared[0].py_func)(1.0) == 9
assert [power(1), *(f(1.0) for f in declared), factor] == [2, 2, 2, 3]


def change_closure():
    k = 1
    read = njit(lambda: k)
    read()
    k = 2
    read()


if sys.platform == "wasi":
    refuses = np.testing.assert_raises_regex
    refuses(OverflowError, "--requirements", njit(lambda x: int(x)), 1e30)
    refuses(OverflowError, "overflowed uint8", njit(lambda a: (a + a) / 2), pixels)
    refuses(OverflowError, "overflowed bool", njit(lambda a: ((a > 0) + (a > 1)) * 2), pixels)
    refuses(TypeError, "state changes from uint64", mixed_signs, np.uint64(1))
    refuses(TypeError, "state changes from uint64", mixed_signs, 2**63)
    scale = config.k = 3
    refuses(RuntimeError, "scale has changed", scaled, 1)
    refuses(RuntimeError, "config.k has changed", configured, 1)
    refuses(RuntimeError, "k has changed", change_closure)
    refuses(RuntimeError, "table has changed", look_up, np.int8(0))  # numba would compile it again
    refuses(RuntimeError, "factor has changed", branch, 1)
    refuses(RuntimeError, "factor has changed", undeclared)  # it needs both values at once
    refuses(ImportError, "--requirements", exec, "from numba import cuda")
    refuses(NotImplementedError, "--requirements", njit, locals={"x": int8})
