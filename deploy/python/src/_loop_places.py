"""Finds the variables and mutable objects that the user's functions can reach, and saves and restores their contents."""

import array
import gc
import operator
import os
import random
import sys
import warnings
from collections import OrderedDict, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cached_property, partial
from types import BuiltinMethodType, CodeType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, NamedTuple

from _loop_copy import CODE, Shared

MISSING = object()
ATOMS = {int, float, complex, str, bytes, bool, type(None)}
WRAPPERS = (partial, MethodType, BuiltinMethodType, property, cached_property, staticmethod, classmethod)

# A value is too large to save at every call if it weighs more than this. One item of a container weighs 1.
MAX_WEIGHT = 10_000
OBJECT_WEIGHT = 8
BYTES_PER_WEIGHT = 100


class Place(NamedTuple):
    """A variable, or the contents of an object."""

    key: tuple[int, str]
    read: Callable[[], Any]
    write: Callable[[Any], object]


Reader = Callable[[Place], Any]


def _origin(module: str | None) -> str:
    spec = getattr(sys.modules.get(module or ""), "__spec__", None)
    return getattr(spec, "origin", None) or ""


def _in_runtime(module: str | None) -> bool:
    return _origin(module) in ("frozen", "built-in")


def _is_own(module: str | None) -> bool:
    return not _in_runtime(module) and not _origin(module).startswith("/in/packages.zip")


def _variable(scope: dict[str, Any], name: str) -> Place:
    def write(value: Any) -> None:
        if value is not MISSING:
            scope[name] = value
        elif not isinstance(scope.get(name), ModuleType):  # a submodule is bound only at its first import
            scope.pop(name, None)

    return Place((id(scope), name), partial(scope.get, name, MISSING), write)


def _slot(owner: Any, descriptor: Any) -> Place:
    def read() -> Any:
        try:
            return descriptor.__get__(owner)
        except (AttributeError, ValueError):
            return MISSING

    def write(value: Any) -> None:
        if value is not MISSING:
            descriptor.__set__(owner, value)
        elif read() is not MISSING:
            descriptor.__delete__(owner)

    return Place((id(owner), descriptor.__name__), read, write)


def _class_attribute(cls: type, name: str) -> Place:
    read = partial(vars(cls).get, name, MISSING)
    return Place((id(cls), name), read, lambda value: value is read() or type.__setattr__(cls, name, value))


def _container(value: Any) -> Place:
    kind: Any = next(cls for cls in type(value).__mro__ if cls in (list, OrderedDict, dict, set, deque))

    def read() -> list[Any]:
        return [*kind.keys(value), *kind.values(value)] if isinstance(value, dict) else [*kind.__iter__(value)]

    def write(items: list[Any]) -> None:
        present = read()
        if len(present) == len(items) and all(map(operator.is_, present, items)):
            return  # refilling it could disturb a loop over it
        kind.clear(value)
        if isinstance(value, dict):
            kind.update(value, zip(items, items[len(items) // 2 :]))
        else:
            (set.update if kind is set else kind.extend)(value, items)

    return Place((id(value), ""), read, write)


def _change_directory(path: str) -> None:
    with suppress(FileNotFoundError):  # a worker may end a call in a temporary directory
        os.chdir(path)


def _set_filters(filters: list[Any]) -> None:
    if filters != warnings.filters:
        warnings.resetwarnings()
        vars(warnings)["filters"].extend(filters)


def of_process() -> list[Place]:
    """Returns the settings that each process has to itself, apart from those in context variables."""
    return [
        Place((id(os), "directory"), os.getcwd, _change_directory),
        Place((id(warnings), "filters"), lambda: list(warnings.filters), _set_filters),
        _container(vars(os.environ)["_data"]),
        _container(sys.path),
    ]


def _of_numpy(value: Any, read: Reader) -> tuple[list[Place], list[Any]]:
    numpy, generators = sys.modules["numpy"], sys.modules.get("numpy.random")
    key = id(value), ""
    if isinstance(value, numpy.ndarray):
        if isinstance(value.base, numpy.ndarray):
            return [], [value.base]
        if isinstance(getattr(value.base, "obj", value.base), Shared):
            return [], []
        place = Place(key, value.copy, lambda saved: value.flags.writeable and numpy.copyto(value, saved))
        return [place], list(read(place).flat) if value.dtype == object else []
    if isinstance(value, numpy.vectorize):
        return [], [value.pyfunc]
    if generators and isinstance(value, generators.Generator):
        return [], [value.bit_generator]
    if generators and isinstance(value, generators.BitGenerator):
        return [Place(key, lambda: value.state, partial(setattr, value, "state"))], []
    if generators and isinstance(value, generators.RandomState) and value is not generators.mtrand._rand:
        return [Place(key, partial(value.get_state, legacy=False), value.set_state)], []
    return [], []


def _of_object(value: Any, read: Reader) -> tuple[list[Place], list[Any]]:
    """Returns an object's own places, and the objects that it holds."""
    kind, key = type(value), (id(value), "")
    places, parts = _of_numpy(value, read) if "numpy" in sys.modules else ([], [])
    if isinstance(value, (list, dict, set, deque)):
        places.append(_container(value))
        parts += read(places[-1])
    elif isinstance(value, (tuple, frozenset, WRAPPERS)):
        parts += gc.get_referents(value)
    elif isinstance(value, (bytearray, array.array)):
        places.append(Place(key, lambda: value[:], partial(kind.__setitem__, value, slice(None))))
    elif kind is random.Random and value is not vars(random)["_inst"]:
        places.append(Place(key, value.getstate, value.setstate))
    if not _in_runtime(kind.__module__) or kind.__name__ in ("SimpleNamespace", "Namespace"):
        members = [member for cls in kind.__mro__ if "__slots__" in vars(cls) for member in vars(cls).values()]
        slots = [_slot(value, member) for member in members if isinstance(member, MemberDescriptorType)]
        places += slots
        parts += [kind, getattr(value, "__dict__", None), *map(read, slots)]
    return places, parts


def _weight(value: Any) -> int:
    if isinstance(value, (list, dict, set, deque, tuple, frozenset, bytearray, array.array)):
        return len(value)
    if "numpy" in sys.modules and isinstance(value, sys.modules["numpy"].ndarray):
        return int(value.nbytes) // BYTES_PER_WEIGHT
    return 0


def of_data(root: Any, read: Reader) -> tuple[list[Place] | None, list[Any]]:
    """Returns the places in a value, or None if it is too large, and the code that it refers to.

    It follows the contents that `read` returns, which may be earlier ones.
    """
    places, code, seen, weight = [], [], set(), 0
    values = [root]
    for value in values:
        if type(value) in ATOMS or id(value) in seen or isinstance(value, Shared):
            continue
        seen.add(id(value))
        if isinstance(value, CODE):
            code.append(value)
            continue
        weight += OBJECT_WEIGHT + _weight(value)
        if weight > MAX_WEIGHT:
            return None, code
        own, parts = _of_object(value, read)
        places += own
        values += parts
    return places, code


def _names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _names(inner)


def of_code(code: Any) -> Iterator[tuple[str, str, Place]]:
    """Yields the module, name and place of each variable that one of the user's functions, classes or modules uses."""
    if isinstance(code, ModuleType):
        for name in list(vars(code)) if _is_own(code.__name__) else ():
            if not name.startswith("__"):
                yield code.__name__, name, _variable(vars(code), name)
    elif isinstance(code, type):
        for cls in code.__mro__:
            for name in list(vars(cls)) if _is_own(cls.__module__) else ():
                yield cls.__module__, f"{cls.__name__}.{name}", _class_attribute(cls, name)
    elif isinstance(code, FunctionType) and _is_own(code.__globals__.get("__name__")):
        module = code.__globals__.get("__name__", "")
        for name in _names(code.__code__):
            yield module, name, _variable(code.__globals__, name)
            if name in sys.modules and name != "__main__":  # it may be imported inside the function
                yield from of_code(sys.modules[name])
        for name, cell in zip(code.__code__.co_freevars, code.__closure__ or ()):
            yield module, name, _slot(cell, vars(type(cell))["cell_contents"])
        for name in "__defaults__", "__kwdefaults__", "__dict__":
            yield module, f"{code.__name__}.{name}", _slot(code, vars(FunctionType)[name])
    elif hasattr(code, "__wrapped__"):
        yield from of_code(code.__wrapped__)
