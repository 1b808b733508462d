"""Objects that steer the pickler, and are unpickled as something else."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any


@dataclasses.dataclass
class Call:
    """Is unpickled as what a function returns."""

    function: Callable[..., Any]
    args: tuple[Any, ...]


@dataclasses.dataclass
class Named:
    """Is unpickled as its value. While that is pickled, errors have its name."""

    name: str
    value: Any
    module: str = ""  # whose attribute it is


@dataclasses.dataclass
class Lazy:
    """Is unpickled as what a function returns here, when the pickler reaches it."""

    function: Callable[[], Any]


def named(values: Mapping[str, Any], prefix: str = "") -> dict[str, Named]:
    return {name: Named(prefix + name, value) for name, value in values.items()}
