"""Pickles instances of the user's classes as they are.

Left to itself, pickle runs methods such as __new__ and __setitem__ a second time, and loses the attributes that a class
adds to some of its possible bases.
"""

from __future__ import annotations

import collections
import contextlib
import copyreg
from collections.abc import Collection
from enum import Enum
from types import MemberDescriptorType
from typing import Any

from . import _rebuild, _values

HOOKS = {"__reduce__", "__reduce_ex__", "__getstate__", "__setstate__"}
FORGETFUL = ("datetime", "decimal", "fractions", "numpy", "random")  # their pickles omit a subclass's attributes


def reduce(obj: Any, own: Collection[type]) -> tuple[Any, ...] | None:
    """Returns how to rebuild an object, or None if its base knows best. `own` are its classes that travel by value."""
    kind: Any = type(obj)
    if isinstance(obj, Enum) or kind in copyreg.dispatch_table:
        return None
    base = next(cls for cls in kind.__mro__ if cls not in own and vars(cls).keys() & {"__new__", *HOOKS})
    args: Any = ()
    content: Any = None
    if base in (tuple, frozenset):
        args = (tuple(base.__iter__(obj)),)
    elif base in (int, float, complex, str, bytes):
        args = base.__getnewargs__(obj)
    elif base in _values.BASES and issubclass(base, dict):
        items = dict(base.items(obj))
        content = (obj.default_factory, items) if base is collections.defaultdict else (items,)
    elif base in (list, set, bytearray):
        content = (list(base.__iter__(obj)),)
    elif base is collections.deque:
        content = list(base.__iter__(obj)), obj.maxlen
    elif issubclass(base, BaseException) and base.__module__ == "builtins":
        args = content = base.__reduce__(obj)[1]
    elif base.__module__.partition(".")[0] in FORGETFUL:
        make, args, *state = obj.__reduce_ex__(4)
        return make, args, (state, _attributes(obj, own)), None, None, _rebuild.fill_subtype
    elif base is not object:
        return None
    attributes, early = _attributes(obj, own), []
    if kind.__hash__ not in (None, base.__hash__):  # in a cycle, a set may need the hash before the object is filled
        dictionary, slots = ({k: v for k, v in (part or {}).items() if _is_atomic(v)} for part in attributes)
        early = [dictionary or None, slots]
    return (
        _rebuild.instance,
        (kind, base, args, *early),
        (base, content, attributes),
        None,
        None,
        _rebuild.fill_instance,
    )


def _is_atomic(value: Any) -> bool:
    """Reports whether a value cannot lead back to the object that holds it."""
    if type(value) in (tuple, frozenset):
        return all(map(_is_atomic, value))
    return type(_values.plain(value)) in (int, float, complex, bool, str, bytes, type(None))


def _attributes(obj: Any, own: Collection[type]) -> tuple[Any, dict[str, Any]]:
    """Returns an object's __dict__, which it may share with others, and its slots."""
    slots = {}
    for cls in own:
        for name, member in vars(cls).items():
            if isinstance(member, MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # it has no value
                    slots[name] = member.__get__(obj)
    return object.__getattribute__(obj, "__dict__") if type(obj).__dictoffset__ else None, slots
