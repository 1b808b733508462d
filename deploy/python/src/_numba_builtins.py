"""The built-in functions that compute differently in numba."""

import builtins
from collections.abc import Callable
from functools import cache
from typing import Any

import numpy as np
from _numba_arithmetic import NUMBERS, marked

Function = Callable[..., Any]

EXACT_DIGITS = 22  # a float holds the powers of ten up to this one exactly


def _with_numba_operators(function: Function) -> Function:
    function.__code__ = marked(function.__code__, checks_division=True)
    return function


@_with_numba_operators
def _sum(values: Any, start: Any = 0) -> Any:
    for value in values:
        start = start + value
    return start


@_with_numba_operators
def _pow(base: Any, exponent: Any) -> Any:
    return base**exponent


@_with_numba_operators
def _divmod(left: Any, right: Any) -> Any:
    if _common_type(left.__class__, right.__class__) is float:  # as for uint64 with a signed integer
        return divmod(float(left), float(right))
    return left // right, left % right


def _round(number: Any, ndigits: int | None = None) -> Any:
    """numba scales the number first, as numpy does, and leaves it unchanged if that overflows."""
    if ndigits is None:
        return round(number)
    extra = np.float64(10) ** max(ndigits - EXACT_DIGITS, 0)
    rounded = (number * extra).round(min(ndigits, EXACT_DIGITS)) / extra
    return type(number)(rounded) if ndigits < 0 or np.isfinite(rounded) else number


@cache
def _common_type(*kinds: Any) -> type | None:
    """Returns the type to which numba converts numbers of these types, or None if they need no conversion."""
    if len(set(kinds)) < 2 or not all(issubclass(kind, NUMBERS) for kind in kinds):
        return None
    common = np.result_type(*kinds).type
    return {np.int64: int, np.float64: float}.get(common, common)


def _converting(choose: Function) -> Function:
    """Returns a min or max whose result has the common type of its operands."""

    def extreme(first: Any, *others: Any) -> Any:
        if len(others) == 1:  # inner loops depend on the speed of this case
            chosen = choose(first, others[0])
            kind = _common_type(first.__class__, others[0].__class__)
        else:
            values = (first, *others) if others else first
            chosen = choose(values)
            kind = _common_type(*set(map(type, values))) if isinstance(values, (tuple, list)) else None
        return kind(chosen) if kind else chosen

    return extreme


REPLACED: dict[str, Function] = {
    "divmod": _divmod,
    "max": _converting(max),
    "min": _converting(min),
    "pow": _pow,
    "round": _round,
    "sum": _sum,
}
BUILTINS = vars(builtins) | REPLACED
