"""Copies values as sending them to another process would."""

import io
import pickle
import zlib
from functools import _lru_cache_wrapper
from types import FunctionType, ModuleType
from typing import Any

CODE = (FunctionType, type, ModuleType, _lru_cache_wrapper)


class Shared:
    """An object that all processes share, so it is never copied."""


def _kept(index: int) -> Any:
    """Names an object that was left out of a pickle. _Unpickler substitutes the lookup."""


class _Pickler(pickle.Pickler):
    """Passes code by reference, because functions sent by cluster.map cannot be imported by name."""

    def __init__(self, file: Any, kept: list[Any]) -> None:
        super().__init__(file)
        self.kept = kept

    def reducer_override(self, value: Any) -> Any:
        if value is _kept or not isinstance(value, (CODE, Shared)):
            return NotImplemented
        self.kept.append(value)
        return _kept, (len(self.kept) - 1,)


class _Unpickler(pickle.Unpickler):
    kept: list[Any]

    def find_class(self, module: str, name: str) -> Any:
        return self.kept.__getitem__ if module == __name__ else super().find_class(module, name)


def copy_with_code(value: Any) -> tuple[Any, list[Any]]:
    """Returns a copy of a value, and the code and shared objects that it refers to."""
    file = io.BytesIO()
    pickler = _Pickler(file, [])
    pickler.dump(value)
    file.seek(0)
    unpickler = _Unpickler(file)
    unpickler.kept = pickler.kept
    return unpickler.load(), pickler.kept


def copy(value: Any) -> Any:
    return copy_with_code(value)[0]


class _Checksum:
    value = 0

    def write(self, data: Any) -> None:
        self.value = zlib.crc32(pickle.PickleBuffer(data).raw(), self.value)


class _FlatPickler(pickle.Pickler):
    """Sets each instance aside, so that neither a long chain of them nor one that cannot be pickled stops it."""

    def __init__(self, file: Any) -> None:
        super().__init__(file, protocol=5)
        self.instances: list[Any] = []

    def reducer_override(self, value: Any) -> Any:
        if value is _kept:
            return NotImplemented
        if not isinstance(value, (CODE, Shared)):
            self.instances.append(value)
        return _kept, (len(self.instances),)


def _contents(instance: Any) -> Any:
    try:
        reduced = instance.__reduce_ex__(5)
    except Exception:  # noqa: BLE001 - a class may refuse with any exception
        return getattr(instance, "__dict__", None)
    return reduced[:3], [list(items or ()) for items in reduced[3:5]]


def checksum(value: Any) -> int | None:
    """Returns a checksum of a value's contents, or None if its containers are nested too deeply."""
    result = _Checksum()
    pickler = _FlatPickler(result)
    try:
        pickler.dump(value)
        for instance in pickler.instances:
            pickler.dump(_contents(instance))
    except RecursionError:
        return None
    return result.value
