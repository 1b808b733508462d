"""Packs functions and values for tasks, whose Python and numpy may be of other versions than the user's.

Values are pickled. The user's own functions and classes, which tasks cannot import, are put into the pickle as source.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import io
import marshal
import operator
import os
import pickle
import re
import sys
import typing
from collections.abc import Callable, Mapping
from enum import Enum
from importlib.util import MAGIC_NUMBER
from pathlib import Path, PurePath
from types import BuiltinFunctionType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any

from . import _rebuild, _source, _values
from ._errors import CannotTravel
from ._modules import Modules

SANDBOX_BYTECODE = b"\xa7\r\r\n"  # of CPython 3.11
CACHED = type(functools.lru_cache(len))

# What Python puts into classes by itself.
IMPLIED = re.compile(
    r"_abc_impl|__(dict|weakref|slots|slotnames|annotat\w+|orig_bases|parameters|type_params|abstractmethods"
    r"|dataclass_\w+|firstlineno|static_attributes|subclasshook|classdictcell)__"
)


class Luggage:
    """All that the tasks of one job need."""

    def __init__(self) -> None:
        self.modules = Modules()
        self.classes: dict[str, type] = {}  # those that results may be instances of
        self._offsets: dict[bytes, int] = {}
        self._size = 0
        self._numbers: dict[int, tuple[int, object]] = {}

    def add(self, name: str, value: Any) -> str:
        """Packs a value, and returns the text by which `_task.load` finds it."""
        if (text := _values.spell(_values.plain(value))) is not None:
            return text
        whole = len(self.modules.own)
        data = _Pickler(self).pack(name, value)
        if len(self.modules.own) > whole:  # a module travels whole, so its classes must not travel a second time
            data = _Pickler(self).pack(name, value)
        if data not in self._offsets:
            self._offsets[data] = self._size
            self._size += len(data)
        return f"<{name_of(value)} at {self._offsets[data]}>"

    def admit(self, name: str, value: Any) -> None:
        """Lets results be instances of the classes in a value that travels as a result does."""
        _Pickler(self).pack(name, value)

    def pickles(self) -> bytes:
        return b"".join(self._offsets)

    def number(self, thing: object) -> int:
        """Stands for an object's identity, and is the same in each run."""
        return self._numbers.setdefault(id(thing), (len(self._numbers), thing))[0]


def name_of(value: Any) -> str:
    while isinstance(value, functools.partial):
        value = value.func
    name = getattr(value, "__name__", None) if callable(value) else None
    return re.sub(r"\W", "", name or type(value).__name__)[:40]


@dataclasses.dataclass
class _Call:
    """Is unpickled as what a function returns."""

    function: Callable[..., Any]
    args: tuple[Any, ...]


@dataclasses.dataclass
class _Named:
    """Is unpickled as its value. While that is pickled, errors have its name."""

    name: str
    value: Any


class _EndOfNamed:
    pass


def _named(values: Mapping[str, Any]) -> dict[str, _Named]:
    return {name: _Named(name, value) for name, value in values.items()}


def _exported(module: str, name: str) -> tuple[Any, ...]:
    """A name in a public module, for what has moved between private ones from one version to the next."""
    return getattr, (sys.modules[module], name)


class _Pickler(pickle.Pickler):
    def __init__(self, luggage: Luggage) -> None:
        self.out = io.BytesIO()
        super().__init__(self.out, protocol=4)
        self.luggage = luggage
        self.path: list[str] = []

    def pack(self, name: str, value: Any) -> bytes:
        try:
            self.dump(_Named(name, value))
        except Exception as error:  # noqa: BLE001 - a class may refuse with any
            why = re.sub(r"^cannot pickle '(.+)' \w+", r"a \1 cannot be pickled; create it in the task", str(error))
            users = f" (used by {' > '.join(self.path[:-1][:8])})" if self.path[:-1] else ""
            raise CannotTravel(f"{(self.path or [name])[-1]}{users} cannot be sent to tasks: {why}") from None
        return self.out.getvalue()

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, _Named):
            self.path.append(obj.name)
            return _rebuild.first, (obj.value, _EndOfNamed())
        if isinstance(obj, _EndOfNamed):
            self.path.pop()
            return tuple, ()
        if isinstance(obj, _Call):
            return obj.function, obj.args
        if isinstance(obj, ModuleType):
            self.luggage.modules.need(obj.__name__)
            return _rebuild.module, ("os.path" if obj.__name__ == "ntpath" else obj.__name__, [])
        if reduced := _of_library(obj) or _of_numpy(obj):
            return reduced
        if not isinstance(obj, (type, FunctionType, BuiltinFunctionType, CACHED)):
            return NotImplemented
        if isinstance(obj, type):
            self.allow(obj)
        if self.by_name(obj):
            return NotImplemented
        if isinstance(obj, CACHED):
            return _rebuild.cached, (obj.__wrapped__, obj.cache_parameters(), self.luggage.number(obj))
        return self.a_class(obj) if isinstance(obj, type) else self.function(obj)

    def allow(self, cls: type) -> None:
        """Lets results be instances of a class, if it is the user's own."""
        modules = self.luggage.modules
        if not modules.importable(cls.__module__) or cls.__module__.partition(".")[0] in modules.own:
            self.luggage.classes[_values.class_name(cls)] = cls

    def by_name(self, obj: Any) -> bool:
        """Whether tasks can import a function or class. If so, its module is taken along."""
        home = obj.__module__ or ""
        if home == "builtins" or isinstance(obj, BuiltinFunctionType):
            self.luggage.modules.need(home or "builtins")
            return True
        with contextlib.suppress(AttributeError, KeyError):
            if operator.attrgetter(obj.__qualname__)(sys.modules[home]) is obj and self.luggage.modules.importable(
                home
            ):
                self.luggage.modules.need(home)
                return True
        return False

    def function(self, f: Any) -> tuple[Any, ...]:
        source = _source.source_of(f)
        if source is None and MAGIC_NUMBER != SANDBOX_BYTECODE:
            raise CannotTravel(f"cannot find the source code of {f.__name__}; define it in a file or a notebook")
        code = source.compile() if source else f.__code__
        for module in _source.imports(code, f.__globals__.get("__package__") or ""):
            self.luggage.modules.want(module)

        names = {name for part in _source.nested(code) for name in part.co_names}
        used = ["__name__", "__package__", *_source.global_names(code)]
        scope = {name: self.with_parts(f.__globals__[name], names) for name in used if name in f.__globals__}
        cells = dict(zip(f.__code__.co_freevars, f.__closure__ or ()))
        free = {}
        for name, cell in cells.items():
            with contextlib.suppress(ValueError):  # it has no value yet
                free[name] = self.with_parts(cell.cell_contents, names)
        attributes = {name: getattr(f, name) for name in ("__name__", "__qualname__", "__defaults__", "__kwdefaults__")}

        number = self.luggage.number
        closure = {name: number(cell) for name, cell in cells.items()}
        args = number(f), source or marshal.dumps(code), number(f.__globals__), closure
        state = _named({**attributes, **vars(f)}), _named(scope), _named(free)
        return _rebuild.function, args, state, None, None, _rebuild.fill_function

    def with_parts(self, value: Any, names: set[str]) -> Any:
        """A package with the submodules that code names: after `import a.b`, it knows only a."""
        if not isinstance(value, ModuleType):
            return value
        parts = [value.__name__]
        for part in parts:
            parts += [f"{part}.{name}" for name in sorted(names) if f"{part}.{name}" in sys.modules]
        for member in list(vars(value).values()):
            if isinstance(member, type) and member.__module__ == value.__name__:
                self.allow(member)
        return _Call(_rebuild.first, (value, _Call(_rebuild.module, (parts[0], parts[1:]))))

    def a_class(self, cls: Any) -> tuple[Any, ...]:
        own = {
            name: value for name, value in vars(cls).items() if not IMPLIED.fullmatch(name) and _written(name, value)
        }
        body = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
        number = self.luggage.number(cls)
        make: Callable[..., Any] = _rebuild.empty_class
        args: tuple[Any, ...] = number, cls.__name__, vars(cls).get("__orig_bases__", cls.__bases__), type(cls), body
        if type(cls).__name__ == "_TypedDictMeta":
            return _rebuild.first, (dict, None)  # all that it is while a program runs
        if issubclass(cls, Enum):
            own = {
                name: v for name, v in own.items() if isinstance(v, (FunctionType, property, classmethod, staticmethod))
            }
            body.update({name: own[name] for name in own.keys() & {"__init__"}})
            body.update({name: member.value for name, member in cls.__members__.items()})
        elif tuple in cls.__bases__ and "_fields" in own:
            make, args = _rebuild.named_tuple, (number, cls.__name__, cls._fields, list(cls._field_defaults.values()))
            own = {name: value for name, value in {**own, **body}.items() if name not in cls._fields}
        return make, args, (_named(own), *_as_dataclass(cls, own)), None, None, _rebuild.fill_class


def _written(name: str, value: Any) -> bool:
    """Whether a class's author wrote an attribute, and not dataclass, namedtuple or Enum."""
    f = getattr(value, "__func__", value)
    if not isinstance(f, FunctionType):
        return not isinstance(value, MemberDescriptorType)
    f = getattr(f, "__wrapped__", f)
    home = getattr(f, "__globals__", {}).get("__name__", "")
    if home in ("collections", "dataclasses", "enum", "typing") or home.startswith("namedtuple_"):
        return False
    code = getattr(f, "__code__", None)
    generated = (
        code and code.co_filename == "<string>" and "__create_fn__" in getattr(code, "co_qualname", "__create_fn__")
    )
    return not (generated and name.startswith("__"))


def _as_dataclass(cls: type, own: Mapping[str, Any]) -> tuple[dict[str, Any] | None, dict[str, _Named]]:
    """The arguments of `dataclass` and of each `field`; None for other classes."""
    if "__dataclass_params__" not in vars(cls):
        return None, {}
    params = vars(cls)["__dataclass_params__"]
    options = {name: getattr(params, name) for name in ("init", "repr", "eq", "order", "unsafe_hash", "frozen")}
    options["init"] &= "__init__" not in own
    fields = {}
    for name, field in vars(cls)["__dataclass_fields__"].items():
        if "CLASSVAR" not in (kind := repr(field._field_type)):
            keys = ("default", "default_factory", "init", "repr", "hash", "compare", "kw_only")
            given = {k: v for k in keys if (v := getattr(field, k, dataclasses.MISSING)) is not dataclasses.MISSING}
            fields[name] = {**given, "metadata": dict(field.metadata), "init_only": "INITVAR" in kind}
    return options, _named(fields)


def _of_library(obj: Any) -> tuple[Any, ...] | None:
    """What the standard library does not pickle, or not so that other versions understand it."""
    if type(obj) is property:
        return property, (obj.fget, obj.fset, obj.fdel)
    if type(obj) in (staticmethod, classmethod):
        return type(obj), (obj.__func__,)
    if type(obj) is functools.cached_property:
        return type(obj), (obj.func,)
    if type(obj) is typing.TypeVar:
        return type(obj), (obj.__name__,)
    if obj is Path:
        return _exported("pathlib", "Path")
    if isinstance(obj, PurePath):
        return Path, (obj.as_posix(),)
    if obj is os.environ:  # a copy would publish the user's secrets
        return _exported("os", "environ")
    if obj is sys.stdout or obj is sys.stderr:
        return _exported("sys", "stderr")
    # `from random import gauss` is a method of a hidden generator. A copy would give all tasks the same numbers.
    name = getattr(obj, "__name__", "") if isinstance(obj, (MethodType, BuiltinFunctionType)) else ""
    if name and getattr(sys.modules.get("random"), name, None) is obj:
        return _exported("random", name)
    return None


def _of_numpy(obj: Any) -> tuple[Any, ...] | None:
    """numpy's own pickles name private modules, which differ between its versions."""
    numpy, random = sys.modules.get("numpy"), sys.modules.get("numpy.random")
    if numpy is None:
        return None
    if type(obj) in (numpy.ndarray, numpy.memmap):
        if obj.dtype.hasobject:
            return numpy.array, (obj.tolist(), object)
        return _values.array_from, (_values.array_bytes(obj),)
    if isinstance(obj, numpy.generic):
        return operator.getitem, (numpy.asarray(obj), ())
    if isinstance(obj, numpy.vectorize):
        return numpy.vectorize, (obj.pyfunc, obj.otypes, None, obj.excluded, obj.cache, obj.signature)
    if callable(obj) and isinstance(name := getattr(obj, "__name__", None), str):
        for module in ("numpy", "numpy.linalg", "numpy.fft", "numpy.random"):
            if module in sys.modules and vars(sys.modules[module]).get(name) is obj:
                return _exported(module, "bool_" if name == "bool" else name)
    if random is None:
        return None
    if isinstance(obj, random.SeedSequence):
        return _rebuild.seed_sequence, (obj.state,)
    if isinstance(obj, random.BitGenerator):
        return _rebuild.bit_generator, (obj.state,)
    if isinstance(obj, random.Generator):
        return random.Generator, (obj.bit_generator,)
    if isinstance(obj, random.RandomState):
        return random.RandomState, (), obj.get_state(legacy=False)
    return None
