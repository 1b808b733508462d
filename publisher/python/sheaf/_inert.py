"""Recognizes functions that cannot leave anything behind. This module runs in the sandbox.

Code can change only what it can reach. If a function assigns to no attribute or outer variable, and reaches only
immutable values and functions of the same kind, it changes nothing but its arguments and the objects that it creates.
Its calls need no rewind, which saves most of their cost. Anything that is not known to be harmless counts as harmful.
"""

from __future__ import annotations

import builtins
import dis
import functools
import sys
from collections.abc import Iterable
from importlib import import_module
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

ATOMS = (int, float, complex, bool, str, bytes, range, type(None))
MAX_OBJECTS = 10_000

HARMFUL_STEPS = ("STORE_ATTR", "DELETE_ATTR", "STORE_GLOBAL", "DELETE_GLOBAL", "LOAD_BUILD_CLASS", "MATCH_CLASS")
HARMFUL_ATTRIBUTES = ("_", "gi_", "cr_", "ag_", "obj", "ctypes", "cffi", "dump", "tofile")  # prefixes
IMPORTS = ("cmath", "itertools", "math", "numpy", "numpy.linalg", "numpy.random", "random")

# The hidden generators of `random` and `numpy.random` are harmless too, because each call seeds them.
HARMLESS = {
    "builtins": "abs all any bin bool bytearray bytes chr complex dict divmod enumerate filter float format frozenset "
    "hash hex int isinstance iter len list map max min next oct ord pow print range repr reversed round set slice "
    "sorted str sum tuple zip",
    "operator": "add floordiv mod mul neg pow sub truediv",
    "random": "Random",
    "numpy": "all any append arange argmax argmin argsort array asarray clip concatenate cumsum diff dot eye float32 "
    "float64 full int32 int64 linspace max mean median min ones outer prod reshape round shape size sort std sum var "
    "where zeros",
    "numpy.linalg": "det inv norm solve",
    "numpy.random": "RandomState default_rng seed",
}


def inert(values: Iterable[Any]) -> bool:
    """Reports whether calls that start from these values leave nothing behind."""
    reach = _Reach(values)
    while reach.pending:
        while reach.pending:
            if len(reach.seen) > MAX_OBJECTS or not reach.visit(reach.pending.pop()):
                return False
        members = (getattr(module, name, None) for module in reach.modules for name in sorted(reach.attributes))
        reach.pending += [member for member in members if id(member) not in reach.seen]
    return True


class _Reach:
    """What code can reach. Any attribute name in the code may be looked up in any of the modules."""

    def __init__(self, values: Iterable[Any]) -> None:
        self.pending = list(values)
        self.seen: dict[int, Any] = {}
        self.modules: list[ModuleType] = []
        self.attributes: set[str] = set()

    def visit(self, value: Any) -> bool:
        known, self.seen[id(value)] = id(value) in self.seen, value
        kind = type(value)
        if known or kind in ATOMS:
            return True
        if kind in (tuple, frozenset):
            self.pending += value
            return True
        if kind is functools.partial and not vars(value):
            self.pending += [value.func, value.args, *value.keywords.values()]
            return True
        if kind is ModuleType:
            self.modules.append(value)
            return "__getattr__" not in vars(value) or value is sys.modules.get("numpy")
        return _harmless(value) or (kind is FunctionType and self._function(value))

    def _function(self, f: FunctionType) -> bool:
        self.pending += [f.__defaults__, *(f.__kwdefaults__ or {}).values(), *vars(f).values()]
        try:
            self.pending += [cell.cell_contents for cell in f.__closure__ or ()]
        except ValueError:  # a cell is empty
            return False
        return self._code(f.__code__, f)

    def _code(self, code: CodeType, f: FunctionType) -> bool:
        if any(type(names) is tuple and "where" in names for names in code.co_consts):
            return False  # a ufunc then returns uninitialized memory
        steps = [(step.opname, step.argval) for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
        for at, (step, name) in enumerate(steps):
            if step in HARMFUL_STEPS or (step in ("STORE_DEREF", "DELETE_DEREF") and name in f.__code__.co_freevars):
                return False
            if step in ("LOAD_ATTR", "LOAD_METHOD", "IMPORT_FROM"):
                if name.startswith(HARMFUL_ATTRIBUTES) or name == "keywords":  # a partial's are mutable
                    return False
                self.attributes.add(name)
            elif step == "LOAD_GLOBAL":
                self.pending.append(f.__globals__.get(name, getattr(builtins, name, None)))
            elif step == "IMPORT_NAME":
                if name not in IMPORTS or steps[at - 2][1] != 0:  # the level of a relative import
                    return False
                self.pending += [import_module(name), import_module(name.partition(".")[0])]
        return all(self._code(inner, f) for inner in code.co_consts if isinstance(inner, CodeType))


def _harmless(value: Any) -> bool:
    def member(module: str, name: str) -> Any:
        return vars(sys.modules[module]).get(name, member) if module in sys.modules else member

    if type(value) in (BuiltinFunctionType, MethodType):
        owners = (member("random", "_inst"), member("numpy.random.mtrand", "_rand"))
        if any(value.__self__ is owner for owner in owners):
            return True
    if type(value) is BuiltinFunctionType and value.__module__ in ("math", "cmath"):
        return True
    if type(value) is type and value is member("builtins", value.__name__) and issubclass(value, Exception):
        return True
    if type(value) is type and value is member("itertools", value.__name__):
        return True
    if type(value) is member("numpy", "ufunc"):
        return value is member("numpy", value.__name__)  # frompyfunc makes others
    return any(value is member(module, name) for module, names in HARMLESS.items() for name in names.split())
