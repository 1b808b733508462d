"""Tells cheaply that a function would be packed as it was last time, since `submit` is often called in a loop."""

from __future__ import annotations

import decimal
import operator
import sys
import warnings
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any

from . import _libraries, _randomness
from ._modules import Home, Modules
from ._reads import reads_of

ATOMS = (int, float, complex, bool, str, bytes, type(None))
DYNAMIC = {"globals", "eval", "exec", "modules", "import_module", "__import__"}  # these read more than the code names
MAX_OBJECTS = 1000


class Witness:
    """The objects that a function reaches. If all are immutable, the same objects give the same pickle."""

    def __init__(self, function: Any, modules: Modules) -> None:
        self._objects = _reached(function, modules)
        self._settings = (
            repr(decimal.getcontext()),
            list(warnings.filters),
            sys.getrecursionlimit(),
            _libraries.settings(["numpy"]),
        )

    def matches(self, other: Witness) -> bool:
        mine, theirs = self._objects, other._objects
        same = bool(mine) and len(mine) == len(theirs) and all(map(operator.is_, mine, theirs))
        return same and self._settings == other._settings


def _reached(function: Any, modules: Modules) -> list[Any]:
    """Returns the objects in the order in which they are found, or nothing if one of them may be mutable."""
    found, seen = [function], set()
    for value in found:
        if type(value) in ATOMS or id(value) in seen:
            continue
        seen.add(id(value))
        parts = _parts(value, modules)
        if parts is None or len(found) + len(parts) > MAX_OBJECTS:
            return []
        found += parts
    return found


def _parts(value: Any, modules: Modules) -> list[Any] | None:
    if type(value) is tuple:
        return list(value)
    if type(value) is ModuleType:
        return [] if modules.home(value.__name__) is Home.SANDBOX else None
    if type(value) is CodeType or _randomness.global_generator(value):
        return []
    if type(value) is BuiltinFunctionType:
        return [value.__self__]
    if type(value) is not FunctionType or vars(value) or value.__kwdefaults__:
        return None
    reads = reads_of(value.__code__)
    if reads.names & DYNAMIC or any(modules.home(found.module) is not Home.SANDBOX for found in reads.imports):
        return None
    try:
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
    except ValueError:  # a cell is empty
        return None
    outer = [*cells, *(value.__globals__.get(name, "") for name in reads.globals)]
    members = [vars(module).get(name) for module in outer if type(module) is ModuleType for name in reads.names]
    patches = [f for f in members if type(f) is FunctionType and not modules.importable(f.__module__ or "")]
    return [value.__code__, value.__name__, value.__defaults__, *outer, *patches]
