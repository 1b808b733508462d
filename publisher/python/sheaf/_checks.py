"""Checks the parts of an untrusted result. This module runs on both sides."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterable
from enum import Enum
from importlib import import_module
from typing import Any

from ._records import fields

NONE = type(None)

Spend = Callable[[int], None]  # takes a number of items from the result's budget, or raises ValueError


def checked(value: Any, form: Any) -> Any:
    """Returns a value if it has the given type, or is a list whose parts have the listed types."""
    if type(form) is list:
        if len(checked(value, list)) != len(form):
            raise ValueError(f"expected {len(form)} parts, but found {len(value)}")
        return list(map(checked, value, form))
    if not isinstance(value, form):
        raise TypeError(f"a part has the unexpected type {type(value).__name__}")
    return value


def checked_array(value: Any, kinds: str, ndim: int = 1) -> Any:
    """Returns a value if it is a plain array with `ndim` axes, whose dtype is of one of these kinds."""
    if type(value) is not library("numpy").ndarray or value.ndim != ndim or value.dtype.kind not in kinds:
        raise TypeError("a part is not the expected kind of array")
    return value


def check_comparable(values: Iterable[Any]) -> None:
    """Refuses values that contain arrays or matrices, because comparing two small ones can fill all memory."""
    for value in values:
        if isinstance(value, (str, bytes, int, float, Enum)):
            continue
        if hasattr(type(value), "shape") and hasattr(type(value), "__len__"):
            raise TypeError("a category, an index level or an enumeration's value must not contain an array")
        if isinstance(value, (tuple, list, set, frozenset, deque)):
            check_comparable(value)
        else:
            check_comparable((value if isinstance(value, dict) else fields(value) or {}).items())


def collisions(keys: Iterable[Any]) -> int:
    """Returns about how many comparisons it takes to put these keys into a dictionary."""
    return sum(count**2 for count in Counter(map(hash, keys)).values())


def library(name: str) -> Any:
    """Imports a library to build a result with. The name must never come from the result."""
    try:
        return import_module(name)
    except ImportError:
        top = name.partition(".")[0]
        raise ImportError(f"it needs {top}, which is not installed here; install it, or return plain data") from None
