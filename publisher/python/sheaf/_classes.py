"""Pickles the user's classes by value."""

from __future__ import annotations

import dataclasses
import functools
import operator
import re
from collections.abc import Callable, Mapping
from enum import Enum
from types import FunctionType, MemberDescriptorType
from typing import Any

from . import _rebuild
from ._inventory import Inventory
from ._stand_ins import Call, Lazy, Named, named

CACHED = type(functools.lru_cache(len))
METHODS = (FunctionType, CACHED, property, classmethod, staticmethod, functools.cached_property)
ATOMS = (int, float, bool, type(None))

# What Python puts into classes by itself.
IMPLIED = re.compile(
    r"_abc_impl|__(dict|weakref|slots|slotnames|annotat\w+|orig_bases|parameters|type_params|abstractmethods"
    r"|dataclass_\w+|firstlineno|static_attributes|subclasshook|classdictcell)__"
)


class Classes:
    def __init__(self, inventory: Inventory) -> None:
        self.inventory = inventory
        self.postponed: list[list[Call] | None] = [None]  # calls that fill methods; see reduce
        self.unfinished: list[type] = []  # the classes that are being pickled

    def reduce(self, cls: Any) -> tuple[Any, ...]:
        if type(cls).__name__ == "_TypedDictMeta":
            return _rebuild.first, (dict, None)  # all that it is while a program runs
        own = {name: value for name, value in vars(cls).items() if not IMPLIED.fullmatch(name) and written(name, value)}
        body = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
        key = self.inventory.allow(cls)
        make: Callable[..., Any] = _rebuild.empty_class
        args: tuple[Any, ...] = key, cls.__name__, vars(cls).get("__orig_bases__", cls.__bases__), type(cls), body
        members = []
        if issubclass(cls, Enum):
            own = {name: value for name, value in own.items() if _added_to_enum(cls, name, value)}
            if any(written("__new__", vars(c)["__new_member__"]) for c in cls.__mro__ if "__new_member__" in vars(c)):
                body["__new__"] = _rebuild.member
            content = getattr(vars(cls)["_member_type_"], "__getnewargs__", lambda _: ())
            for name, member in cls.__members__.items():
                body[name] = (content(member), member.value) if "__new__" in body else member.value
                added = {k: v for k, v in vars(member).items() if not (k.startswith("_") and k.endswith("_"))}
                members.append(Call(_rebuild.fill, (Call(operator.getitem, (cls, name)), added)))
        elif tuple in cls.__bases__ and "_fields" in own:
            make, args = _rebuild.named_tuple, (key, cls.__name__, cls._fields, cls.__new__.__defaults__)
            own = {name: value for name, value in {**own, **body}.items() if name not in cls._fields}
        elif "__slots__" in vars(cls) and not dataclasses.is_dataclass(cls):
            body["__slots__"] = cls.__slots__

        # Attributes, and the globals of methods, may hold instances of this class. Unpickling those can call
        # __hash__ or __setstate__, so the class gets its methods first.
        early = {
            name: value for name, value in own.items() if isinstance(value, METHODS) or type(value) in (*ATOMS, str)
        }
        contents: list[Call] = []
        prefix = cls.__name__ + "."
        self.unfinished.append(cls)
        steps = [
            Lazy(lambda: self.postponed.extend([None, contents])),
            Call(_rebuild.fill_class, (cls, named(early, prefix), *_as_dataclass(cls, own))),
            Lazy(self.postponed.pop),
            members,
            Call(_rebuild.finish_class, (cls, named(own, prefix))),
            Lazy(self.postponed.pop),
            Lazy(lambda: self.unfinished.remove(cls)),
        ]
        return make, args, steps, None, None, _rebuild.first


def written(name: str, value: Any) -> bool:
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


def _added_to_enum(cls: Any, name: str, value: Any) -> bool:
    """Reports whether an attribute is missing from an enumeration that was made from its members alone."""
    internal = name in cls.__members__ or (name.startswith("_") and name.endswith("_"))
    return isinstance(value, METHODS) or name == "_boundary_" or not internal


def _as_dataclass(cls: type, own: Mapping[str, Any]) -> tuple[dict[str, Any] | None, dict[str, Named]]:
    """The arguments of `dataclass` and of each `field`; None for other classes."""
    if "__dataclass_params__" not in vars(cls):
        return None, {}
    params = vars(cls)["__dataclass_params__"]
    options = {name: getattr(params, name) for name in ("init", "repr", "eq", "order", "unsafe_hash", "frozen")}
    options["init"] &= "__init__" not in own
    fields = {}
    for name, field in vars(cls)["__dataclass_fields__"].items():
        if "CLASSVAR" not in (kind := repr(field._field_type)):
            keys = ("default", "default_factory", "init", "repr", "hash", "compare")
            given = {k: v for k in keys if (v := getattr(field, k, dataclasses.MISSING)) is not dataclasses.MISSING}
            given.update({"kw_only": True} if getattr(field, "kw_only", False) is True else {})  # 3.9 lacks it
            simple = isinstance(field.type, str) or field.type in (int, float, bool, str, list, dict, tuple)
            given["type"] = field.type if simple else object  # other annotations may need packages that cannot travel
            fields[name] = {**given, "metadata": dict(field.metadata), "init_only": "INITVAR" in kind}
    return options, named(fields, cls.__name__ + ".")
