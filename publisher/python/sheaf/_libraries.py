"""Pickles the values and settings of libraries so that the sandbox's versions understand them."""

from __future__ import annotations

import decimal
import functools
import operator
import os
import sys
import types
import typing
import warnings
from collections.abc import Collection
from pathlib import Path, PurePath, PurePosixPath, PureWindowsPath
from typing import Any

from . import _randomness, _rebuild, _values
from ._errors import CannotTravel
from ._parameters import without_pandas

# Pickle looks for these in builtins, under names such as "function".
UNNAMED_TYPES = {cls: name for name, cls in vars(types).items() if type(cls) is type and cls.__module__ == "builtins"}
WRITEABLE = 0x400  # among an array's flags; reading flags.writeable may issue a warning
MPMATH_SETTINGS = {"mp": ("prec", "pretty", "rounding", "trap_complex"), "iv": ("prec", "pretty"), "fp": ("pretty",)}
NUMPY_ERRORS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
PRINT_OPTIONS = {
    "edgeitems": 3,
    "threshold": 1000,
    "floatmode": "maxprec",
    "precision": 8,
    "suppress": False,
    "linewidth": 75,
    "nanstr": "nan",
    "infstr": "inf",
    "sign": "-",
    "formatter": None,
    "legacy": False,
}


def reduce(obj: Any) -> tuple[Any, ...] | None:
    """Returns how to rebuild a library's object, or None if its own way will do."""
    converted = without_pandas(obj)
    if converted is not obj:
        return _rebuild.first, (converted, None)
    return _of_library(obj) or _of_toolz(obj) or _of_numpy(obj)


def settings(used: Collection[str]) -> dict[str, Any]:
    """Returns the process-wide settings of these libraries that affect results, for `_rebuild.configure`."""
    found: dict[str, Any] = {}
    if "mpmath" in used and "mpmath" in sys.modules:
        found["mpmath settings"] = [
            (context, name, getattr(getattr(sys.modules["mpmath"], context), name))
            for context, names in MPMATH_SETTINGS.items()
            for name in names
            if hasattr(getattr(sys.modules["mpmath"], context), name)
        ]
    if "numpy" in used and "numpy" in sys.modules:
        options = sys.modules["numpy"].get_printoptions()
        changed = {name: options[name] for name, default in PRINT_OPTIONS.items() if options[name] != default}
        if changed:
            found["numpy print options"] = changed
        errors = sys.modules["numpy"].geterr()
        if errors != NUMPY_ERRORS:
            handled = {"call", "log"} & {*errors.values()}
            found["numpy errors"] = errors, sys.modules["numpy"].geterrcall() if handled else None
    return found


def standard_settings(classes: Collection[type]) -> dict[str, Any]:
    """Is like `settings`, for the standard library. `classes` are the user's own that travel."""
    found: dict[str, Any] = {}
    context = decimal.getcontext().copy()
    context.clear_flags()
    if repr(context) != repr(decimal.Context(prec=28, rounding=decimal.ROUND_HALF_EVEN)):
        found["decimal context"] = context
    filters = [
        (action, getattr(text, "pattern", text or ""), category, getattr(module, "pattern", module or ""), line)
        for action, text, category, module, line in warnings.filters
        if getattr(category, "__module__", "") == "builtins"
        or (action == "error" and getattr(category, "__module__", "") == "numpy.exceptions")
        or category in classes
    ]
    if any(action == "error" for action, *_ in filters):
        found["warning filters"] = filters
    if sys.getrecursionlimit() > 1000:
        found["recursion limit"] = sys.getrecursionlimit()
    return found


def _exported(module: str, name: str) -> tuple[Any, ...]:
    """A name in a public module, for what has moved between private ones from one version to the next."""
    return getattr, (sys.modules[module], name)


def _of_library(obj: Any) -> tuple[Any, ...] | None:
    """What the standard library does not pickle, or not so that other versions understand it."""
    if type(obj) is property:
        return property, (obj.fget, obj.fset, obj.fdel)
    if type(obj) in (staticmethod, classmethod):
        return type(obj), (obj.__func__,)
    if type(obj) is functools.cached_property:
        return type(obj), (obj.func,)
    if type(obj) in (typing.TypeVar, getattr(typing, "ParamSpec", None)):
        return type(obj), (obj.__name__,)
    if _values.class_name(type(obj)) == "typing.NewType":
        return type(obj), (obj.__name__, obj.__supertype__)
    if type(obj) is type and obj in UNNAMED_TYPES:
        return _exported("types", UNNAMED_TYPES[obj])
    if obj is Path:
        return _exported("pathlib", "Path")
    if obj is PurePosixPath or obj is PureWindowsPath:
        return _exported("pathlib", obj.__name__)
    if type(obj) in (PurePosixPath, PureWindowsPath):
        return type(obj), (str(obj),)
    if type(obj) is types.MappingProxyType:
        return _rebuild.read_only, (dict(obj),)
    for context in MPMATH_SETTINGS:
        if obj is getattr(sys.modules.get("mpmath"), context, None):
            return _exported("mpmath", context)
    if isinstance(obj, PurePath):
        return Path, (obj.as_posix(),)
    if isinstance(obj, type(os.environ)):  # a copy would publish the user's secrets
        return _exported("os", "environ" if obj is os.environ else "environb")
    if obj is sys.stdout or obj is sys.stderr:
        return _exported("sys", "stderr")
    # `from random import gauss` is a method of a hidden generator. A copy would give all tasks the same numbers.
    module = _randomness.global_generator(obj)
    return _exported(module, obj.__name__) if module else None


def _of_toolz(obj: Any) -> tuple[Any, ...] | None:
    """Dask uses toolz, or its compiled twin cytoolz where that is installed."""
    if _values.class_name(type(obj)).removeprefix("cy") == "toolz.functoolz.curry":  # its own pickle imports by name
        return functools.partial(sys.modules["toolz"].curry, **(obj.keywords or {})), (obj.func, *obj.args)
    if "cytoolz" not in sys.modules or not callable(obj):
        return None
    if _values.class_name(type(obj)) == "cytoolz.functoolz.Compose":
        return sys.modules["toolz"].compose_left, (obj.first, *obj.funcs)
    names = [name for name, value in vars(sys.modules["cytoolz"]).items() if value is obj]
    return _exported("toolz", names[0]) if names and str(obj.__module__).startswith("cytoolz.") else None


def _array(array: Any) -> tuple[Any, ...]:
    """Keeps the order of an array's axes in memory, on which the rounding of sums depends."""
    axes = order = list(range(array.ndim))
    if not array.flags.c_contiguous and all(array.strides):
        order = sorted(axes, key=lambda axis: -abs(array.strides[axis]))
    flat, writeable = array.transpose(order), bool(array.flags.num & WRITEABLE)
    if array.dtype.hasobject:
        plain: tuple[Any, ...] = _values.object_array, (flat.ravel().tolist(), flat.shape, flat.dtype)
    else:
        plain = _values.array_from, (_values.array_bytes(flat),)
    if order == axes and writeable:
        return plain
    return _rebuild.array, (*plain, [order.index(axis) for axis in axes], writeable)


def _of_numpy(obj: Any) -> tuple[Any, ...] | None:
    """numpy's own pickles name private modules, which differ between its versions."""
    numpy, random = sys.modules.get("numpy"), sys.modules.get("numpy.random")
    if numpy is None:
        return None
    if type(obj) in (numpy.ndarray, numpy.memmap):
        return _array(obj)
    if isinstance(obj, numpy.generic):
        return operator.getitem, (numpy.asarray(obj), ())
    if isinstance(obj, numpy.vectorize):
        return numpy.vectorize, (obj.pyfunc, obj.otypes, None, obj.excluded, obj.cache, obj.signature)
    if callable(obj) and isinstance(name := getattr(obj, "__name__", None), str):
        for module in ("numpy", "numpy.linalg", "numpy.fft", "numpy.random"):
            if module in sys.modules and vars(sys.modules[module]).get(name) is obj:
                return _exported(module, "bool_" if name == "bool" else name)
    if isinstance(obj, numpy.ufunc):
        core = sys.modules.get("numpy._core._multiarray_umath") or sys.modules["numpy.core._multiarray_umath"]
        if vars(core).get(obj.__name__) is not obj:
            raise CannotTravel(f"{obj.__name__} is compiled")
    if random is None:
        return None
    if isinstance(obj, random.SeedSequence):
        return _rebuild.seed_sequence, (obj.state,)
    if isinstance(obj, random.BitGenerator):
        return _rebuild.bit_generator, (obj.state, obj._seed_seq)
    if isinstance(obj, random.Generator):
        return random.Generator, (obj.bit_generator,)
    if isinstance(obj, random.RandomState):
        return random.RandomState, (), obj.get_state(legacy=False)
    return None
