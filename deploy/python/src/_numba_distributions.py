"""The distributions of numpy.random for which numba has other algorithms than numpy."""

import math
import random
from collections.abc import Callable
from functools import wraps
from typing import Any

import numpy as np


def _sized(draw: Callable[..., Any]) -> Callable[..., Any]:
    """Adds the parameter `size` to a method that draws one sample."""
    count = draw.__code__.co_argcount

    @wraps(draw)
    def method(*args: Any, size: Any = None, **kwargs: Any) -> Any:
        if len(args) > count:
            size = args[count]
        if size is None:
            return draw(*args[:count], **kwargs)
        samples = np.array([draw(*args[:count], **kwargs) for _ in np.ndindex(size)])
        return samples.reshape(*np.atleast_1d(size), *samples.shape[1:])

    return method


class Generator(np.random.RandomState):
    def __init__(self) -> None:
        super().__init__()
        self._python = random.Random(0)  # Python's algorithms, which draw from this generator
        vars(self._python)["random"] = self.random_sample

    @_sized
    def gamma(self, shape: float, scale: float = 1.0) -> float:
        return self._python.gammavariate(float(shape), float(scale))

    @_sized
    def standard_gamma(self, shape: float) -> Any:
        return self.gamma(shape)

    @_sized
    def beta(self, a: float, b: float) -> float:
        return self._python.betavariate(float(a), float(b))

    @_sized
    def vonmises(self, mu: float, kappa: float) -> float:
        return self._python.vonmisesvariate(float(mu), float(kappa))

    @_sized
    def chisquare(self, df: float) -> Any:
        return 2 * self.gamma(df / 2)

    @_sized
    def noncentral_chisquare(self, df: float, nonc: float) -> Any:
        if df <= 1:
            return self.chisquare(df + 2 * self.poisson(nonc / 2))
        return self.chisquare(df - 1) + (self.standard_normal() + math.sqrt(nonc)) ** 2

    @_sized
    def f(self, dfnum: float, dfden: float) -> Any:
        return self.chisquare(dfnum) * dfden / (self.chisquare(dfden) * dfnum)

    @_sized
    def standard_t(self, df: float) -> float:
        return math.sqrt(df / 2) * self.standard_normal() / math.sqrt(self.gamma(df / 2))

    @_sized
    def negative_binomial(self, n: float, p: float) -> Any:
        return self.poisson(self.gamma(n, (1 - p) / p))

    @_sized
    def dirichlet(self, alpha: Any) -> Any:
        weights = [self.gamma(shape) for shape in alpha]
        return np.array(weights) / sum(weights)

    @_sized
    def hypergeometric(self, ngood: int, nbad: int, nsample: int) -> int:
        good, bad, count = int(ngood), int(nbad), int(nsample)
        rare = left = min(good, bad)
        for total in range(good + bad, good + bad - count, -1):
            if left == 0:
                break
            left -= math.floor(self.random_sample() + left / total)
        return count - (rare - left) if good > bad else rare - left
