"""Gives numba's functions two random generators of their own, one for `random` and one for `numpy.random`.

While such a function runs, the variables through which it reaches the global generators' methods hold the methods of
numba's generators. Exchanging the generators' states instead would cost far more than most calls do.
"""

import math
import random
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from importlib import import_module
from itertools import accumulate
from types import CodeType, ModuleType
from typing import Any

from _loop_random import numba_generators

Function = Callable[..., Any]
Variable = tuple[Callable[[], Any], Callable[[Any], object]]  # how to read it, and how to write it

UNBOUND = {"seed": "seed", "ranf": "random_sample", "sample": "random_sample"}  # numpy's functions, and their methods

entered: set[Function] = set()
_originals: list[tuple[Callable[[Any], object], Any]] = []


class _Random(random.Random):
    """numba draws normal variates by the polar method, as numpy does."""

    gauss_next: float | None

    def gauss(self, mu: float = 0.0, sigma: float = 1.0) -> float:
        z, self.gauss_next = self.gauss_next, None
        while z is None:
            x, y = 2 * self.random() - 1, 2 * self.random() - 1
            square = x * x + y * y
            if 0 < square < 1:
                factor = math.sqrt(-2 * math.log(square) / square)
                z, self.gauss_next = factor * y, factor * x
        return mu + sigma * z

    normalvariate = gauss


def enter(function: Function) -> None:
    """Makes a function draw from numba's generators until `leave` is called."""
    for read, write in _variables(function):
        original = read()
        if kind := _kind(original):
            if kind not in numba_generators:
                numba_generators[kind] = kind()
            generator, name = numba_generators[kind], original.__name__
            write(partial(_seed, generator) if name == "seed" else getattr(generator, UNBOUND.get(name, name)))
            _originals.append((write, original))
    entered.add(function)


def leave() -> None:
    while _originals:
        write, original = _originals.pop()
        write(original)
    entered.clear()


@contextmanager
def suspended(**_: object) -> Iterator[None]:
    running = list(entered)
    leave()
    try:
        yield
    finally:
        for function in running:
            enter(function)


def _seed(generator: Any, seed: Any = None) -> None:
    """numba takes 32 bits, and seeds both generators as numpy does."""
    if seed is None:
        generator.seed()
    elif isinstance(generator, random.Random):
        words = accumulate(range(1, 624), lambda last, i: (1812433253 * (last ^ last >> 30) + i) % 2**32, initial=int(seed) % 2**32)
        generator.setstate((3, (*words, 624), None))
    else:
        generator.seed(int(seed) % 2**32)


def _kind(value: Any) -> type | None:
    """Returns the class of the global generator that a function draws from, if there is one."""
    owner, numpy = getattr(value, "__self__", None), sys.modules.get("numpy.random.mtrand")
    if owner is vars(random)["_inst"]:
        return _Random
    if numpy and (owner is numpy._rand or any(value is getattr(numpy, name) for name in UNBOUND)):
        return type(numpy._rand)
    return None


def _names(code: CodeType) -> list[str]:
    return [*code.co_names, *(name for inner in code.co_consts if isinstance(inner, CodeType) for name in _names(inner))]


@cache
def _variables(function: Function) -> list[Variable]:
    """Searches a function's closure, its globals and the modules that they lead to, for any name in its code."""
    names = _names(function.__code__)

    def of_scope(scope: dict[str, Any]) -> list[Variable]:
        return [(partial(scope.get, name), partial(scope.__setitem__, name)) for name in names if name in scope]

    pending = of_scope(function.__globals__)
    pending += [(partial(getattr, cell, "cell_contents"), partial(setattr, cell, "cell_contents")) for cell in function.__closure__ or ()]
    found, seen = [], set()
    with suspended():
        for read, write in pending:
            value = None
            with suppress(ValueError):  # the cell is empty
                value = read()
            if isinstance(value, ModuleType) and value not in seen:
                seen.add(value)
                if value.__name__ == "numpy" and "random" in names:
                    import_module("numpy.random")
                pending += of_scope(vars(value))
            elif callable(value) and _kind(value):
                found.append((read, write))
    return found
