"""Finds what Python knows about a function or class besides its attributes."""

from __future__ import annotations

import abc
import collections.abc
import dataclasses
import numbers
from collections.abc import Iterator
from typing import Any

from . import _rebuild, _values

ANNOTATIONS = {"__annotations__", "get_annotations", "get_type_hints", "annotation", "return_annotation"}
STANDARD = [cls for module in (collections.abc, numbers) for cls in vars(module).values() if type(cls) is abc.ABCMeta]


def calls(obj: Any, names: set[str]) -> Iterator[tuple[str, Any, tuple[Any, ...]]]:
    """Yields a name, a function and its arguments for each fact to restore, given the names that the code mentions."""
    if names & ANNOTATIONS and getattr(obj, "__annotations__", None):
        yield "__annotations__", setattr, (obj, "__annotations__", obj.__annotations__)
    if not isinstance(obj, type):
        return
    if "type" in names and names & {"fields", "__dataclass_fields__"} and dataclasses.is_dataclass(obj):
        yield "fields", _rebuild.field_types, (obj, {field.name: field.type for field in dataclasses.fields(obj)})
    if "__subclasses__" in names:
        subclasses: list[type] = type.__subclasses__(obj)
        own = [cls for cls in subclasses if cls.__module__ != "sheaf"]  # a TaskError derives from its cause
        yield "__subclasses__", _rebuild.order_subclasses, (own,)
    pairs: list[tuple[type, type]] = [(base, obj) for base in STANDARD if obj in _registered(base)]
    if isinstance(obj, abc.ABCMeta):
        pairs += [(obj, cls) for cls in sorted(_registered(obj), key=_values.class_name)]
    if pairs and names & {"isinstance", "issubclass"}:
        yield "register", _rebuild.register, (pairs,)


def _registered(base: type) -> list[type]:
    references = vars(abc)["_get_dump"](base)[0]
    return [cls for cls in (reference() for reference in references) if cls is not None]
