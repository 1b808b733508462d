"""Gives numba's functions two random generators of their own, one for `random` and one for `numpy.random`.

While such a function runs, the variables through which it reaches the global generators' methods hold the methods of
numba's generators. Exchanging the generators' states instead would cost far more than most calls do.
"""

import math
import random
import sys
from collections.abc import Callable
from functools import partial
from itertools import accumulate
from typing import Any

from _loop_random import numba_generators

UNBOUND = {"seed": "seed", "ranf": "random_sample", "sample": "random_sample"}  # numpy's functions, and their methods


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


def method_for(value: Any) -> Callable[..., Any] | None:
    """Returns numba's counterpart of a function that draws from a global generator, and None for any other value."""
    kind = generator_class(value)
    if kind is None:
        return None
    if kind not in numba_generators:
        numba_generators[kind] = kind()
    generator, name = numba_generators[kind], value.__name__
    return partial(_seed, generator) if name == "seed" else getattr(generator, UNBOUND.get(name, name))


def _seed(generator: Any, seed: Any = None) -> None:
    """numba takes 32 bits, and seeds both generators as numpy does."""
    if seed is None:
        generator.seed()
    elif isinstance(generator, random.Random):
        words = accumulate(range(1, 624), lambda last, i: (1812433253 * (last ^ last >> 30) + i) % 2**32, initial=int(seed) % 2**32)
        generator.setstate((3, (*words, 624), None))
    else:
        generator.seed(int(seed) % 2**32)


def generator_class(value: Any) -> type | None:
    """Returns the class of numba's generator if a function draws from a global one."""
    owner, numpy = getattr(value, "__self__", None), sys.modules.get("numpy.random.mtrand")
    if owner is vars(random)["_inst"]:
        return _Random
    if numpy and (owner is numpy._rand or any(value is getattr(numpy, name) for name in UNBOUND)):
        from _numba_distributions import Generator  # it needs numpy.random, which is slow to import

        return Generator
    return None
