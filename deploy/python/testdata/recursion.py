"""Each way to recurse through C must end with RecursionError, not with the sandbox's trap."""

import contextlib
import functools
import json
import pickle
import re
import sys

import numpy as np

sys.setrecursionlimit(10**6)


def again(*_):
    global depth
    depth += 1
    return way()


class Again:
    __add__ = __getitem__ = __repr__ = __lt__ = __float__ = __reduce__ = again
    attribute = property(again)


class New:
    __init__ = again


class Array:
    __array__ = again


def nested(wrap):
    return functools.reduce(lambda inner, _: wrap(inner), range(30_000), None)


cached = functools.cache(again)
ways = {
    "operator": lambda: Again() + 1,
    "property": lambda: Again().attribute,
    "constructor": lambda: New(),
    "cache": lambda: cached(),
    "generator": lambda: sum(again() for _ in "x"),
    "sort": lambda: sorted([Again(), Again()]),
    "format": lambda: "{!r}".format([Again()]),  # noqa: UP032
    "re": lambda: re.sub("x", again, "x"),
    "eval": lambda: eval("again()"),
    "reduce": lambda: pickle.dumps(Again()),
    "ufunc": lambda: np.array([Again()]) + 1,
    "array": lambda: np.concatenate([Array()]),
    "repr": lambda: repr(nested(lambda x: {1: x})),
    "compare": lambda: nested(lambda x: [x]) == nested(lambda x: [x]),
    "pickle": lambda: pickle.dumps(nested(lambda x: (x,))),
    "json": lambda: json.dumps(nested(lambda x: [x])),
    "parse json": lambda: json.loads("[" * 100_000),
    "compile": lambda: eval("depth" + "+1" * 30_000),
}
for name, way in ways.items():
    depth = 0
    with contextlib.suppress(RecursionError):
        way()
        sys.exit(f"{name} raised nothing")
    print(name, depth, file=sys.stderr)  # which a trap leaves to be seen
    assert depth == 0 or depth > 150, (name, depth)


def plain(n):
    return n and 1 + plain(n - 1)


assert plain(50_000) == 50_000
