"""Prints results that depend on the width of hashes, sizes and C's long. They must match native Python's."""

import array
import bz2
import collections
import csv
import dataclasses
import datetime
import functools
import gzip
import io
import itertools
import math
import pickle
import random
import re
import struct
import sys
from decimal import Decimal
from fractions import Fraction


@dataclasses.dataclass(frozen=True)
class Point:
    x: int
    y: float


print("seed", 1, sys.hash_info)
rng = random.Random(1)
for make in (
    lambda n: n,
    lambda n: n / 8,
    lambda n: complex(n, 0.1),
    lambda n: Fraction(n, 7),
    lambda n: Decimal(n).scaleb(n % 99 - 50),
    lambda n: (n % 50, n % 49),
    lambda n: frozenset((n, 0.5)),
    lambda n: Point(n, 0.1),
    lambda n: range(n, n + 5),
    lambda n: datetime.date.fromordinal(n % 9999 + 1),
    lambda n: f"{n}{'aé€😀'[n % 4]}",
    lambda n: b"%d" % n,
):
    values = [make(rng.getrandbits(bits) * rng.choice((1, -1))) for bits in range(100)]
    a, b = set(values[:70]), set(values[40:])
    print([hash(value) for value in values], values[-1].__hash__())
    print(a, a & b, a ^ b, a - b, a.pop(), collections.abc.Set._hash(b))

# The low 32 bits of these hashes are equal. Probing with only those would exceed the work limit.
print(len({n << 32: n for n in range(200_000)}))

for seed in 0.5, -0.1, "text", hash((1, 2)):
    random.seed(seed)
    print(random.random(), random.randrange(sys.maxsize), random.sample(range(10**12), 3), random.choice(range(2**40)))
print(min(sys.maxsize, 10**10), {len(range(2**40)) for _ in range(100)})

for limit in 2**31 - 1, 2**32 + 1, sys.maxsize:
    csv.field_size_limit(limit)
    print(list(csv.reader(["ab,c"])), list(collections.deque("ab", limit)), functools.lru_cache(limit)(abs)(-1))
    print("a b c".split(" ", limit), b"aa".replace(b"a", b"b", limit), re.compile("a").findall("aa", 0, limit))
    print(io.StringIO("abc").read(limit), "abc"[:limit], list(enumerate("ab", limit)), itertools.repeat(1, limit))
    print(*pickle.loads(pickle.dumps(itertools.islice("abc", 1, limit))), *itertools.islice(itertools.count(limit), 2))
    print(math.comb(limit, 2), math.isqrt(limit), math.ldexp(1, -limit), sum([limit, limit, 0.5]), round(0.5, limit))
for module in gzip, bz2:
    print(module.open(io.BytesIO(module.compress(b"text"))).read())

print(struct.pack("blLnN", 1, -(2**40), 2**63, -1, 1), struct.pack("<lL", -1, 1))
longs = array.array("l", [-1, 2**40])
print(longs.tobytes(), pickle.dumps(longs), memoryview(longs).tolist(), memoryview(bytes(longs)).cast("L").tolist())
