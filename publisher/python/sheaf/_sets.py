"""Finds out how to rebuild a set of numbers or tuples in its present order.

The order depends on the size of the set's hash table, and on which of two colliding items came first.
"""

from __future__ import annotations

import contextlib
import itertools
import numbers
import operator
import sys
from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from typing import Any

from . import _rebuild

SMALL_TABLE, ENTRY_BYTES, LINEAR_PROBES, PERTURB_SHIFT = 8, 16, 9, 5  # from CPython's setobject.c


class OrderLost(Exception):
    """The order cannot be rebuilt, because items have been removed or most of their hashes collide."""


def recipe(value: Any) -> tuple[Any, ...] | None:
    """Returns the arguments for `_rebuild.ordered_set`, or None if pickle does as well."""
    kind: Any = set if isinstance(value, set) else frozenset
    items = tuple(kind.__iter__(value))
    if not all(map(_has_fixed_hash, items)):
        return None
    size, plain = _size(value), kind(items)
    in_order = all(map(operator.is_, plain, items))
    if type(value) is kind and not (in_order and _size(plain) == size):
        for order in _orders(value, items, size):
            for growth in (max(0, size // 4 - len(items)), size // 2 - 1), (0, 0):
                made = _rebuild.ordered_set(kind, order, *growth)
                if _size(made) == size and all(map(operator.is_, made, items)):
                    return kind, order, *growth
    if not in_order:
        raise OrderLost
    return None


def _has_fixed_hash(item: Any) -> bool:
    if type(item) in (int, float):
        return bool(operator.eq(item, item))  # a NaN's hash is its address
    if isinstance(item, (tuple, frozenset)):
        return all(map(_has_fixed_hash, item))
    return isinstance(item, numbers.Number) and not isinstance(item, Enum) and bool(operator.eq(item, item))


def _size(value: Any) -> int:
    return int(value.__sizeof__() - type(value).__basicsize__) // ENTRY_BYTES or SMALL_TABLE


def _orders(value: Any, items: tuple[Any, ...], size: int) -> Iterator[tuple[Any, ...]]:
    """Yields orders of insertion to try. In the second, each item follows those that displaced it."""
    yield items
    table = dict(zip(_slots(value), items))
    placed = {slot: item for slot, item in table.items() if hash(item) % size == slot}
    queue = [(slot, _probes(item, size)) for slot, item in table.items() if slot not in placed]
    waiting: dict[int, list[Any]] = {}  # by the slot that must be filled first
    for slot, probes in queue:
        free = next(itertools.dropwhile(placed.__contains__, probes))
        if free == slot:
            placed[slot] = table[slot]
            queue += waiting.pop(slot, ())
        else:
            waiting.setdefault(free, []).append((slot, probes))
    if table:
        yield tuple({**placed, **table}.values())


def _slots(value: Any) -> Iterator[int]:
    """Yields each item's index in the hash table, or nothing if this Python does not tell."""
    with contextlib.suppress(ImportError, AttributeError):
        ctypes = import_module("ctypes")
        position = ctypes.c_ssize_t()
        args = ctypes.py_object(value), *map(ctypes.byref, (position, ctypes.c_void_p(), ctypes.c_ssize_t()))
        while ctypes.pythonapi._PySet_NextEntry(*args):
            yield position.value - 1


def _probes(item: Any, size: int) -> Iterator[int]:
    slot = perturb = hash(item) % 2**sys.hash_info.width
    while True:
        slot %= size
        yield from range(slot, slot + 1 + (LINEAR_PROBES if slot + LINEAR_PROBES < size else 0))
        perturb >>= PERTURB_SHIFT
        slot = 5 * slot + 1 + perturb
