"""Reads values that consist of named fields. This module runs on both sides."""

from __future__ import annotations

from importlib import import_module
from types import SimpleNamespace
from typing import Any


def fields(value: Any) -> dict[str, Any] | None:
    """The attributes of a named tuple, a data class or a namespace."""
    if isinstance(value, SimpleNamespace):
        return vars(value)
    if isinstance(value, tuple):
        return dict(zip(value._fields, value)) if hasattr(value, "_fields") else None
    if hasattr(type(value), "__dataclass_fields__"):
        return {f.name: getattr(value, f.name) for f in import_module("dataclasses").fields(value)}
    return None
