"""What the picklers of one job have to agree on."""

from __future__ import annotations

from typing import Any

from . import _values
from ._modules import Modules


class Inventory:
    """Records the modules, classes and objects that have been packed, so that later pickles can refer to them."""

    def __init__(self, modules: Modules) -> None:
        self.modules = modules
        self.bytecode: list[str] = []  # the functions whose source is gone
        self.classes: dict[str, type] = {}  # those that results may be instances of
        self.names: set[str] = set()  # that the packed code mentions
        self.repeated: set[int] = set()  # the identities of objects that are values of several parameters
        self._numbers: dict[int, tuple[int, object]] = {}
        self._function_at = 0
        self._function_memo: dict[int, tuple[int, Any]] = {}

    def allow(self, cls: type) -> str:
        """Lets results be instances of a class. Returns its name, made unique: a reload creates namesakes."""
        name = _values.class_name(cls)
        while self.classes.setdefault(name, cls) is not cls:
            name += "'"
        return name

    def number(self, thing: object) -> int:
        """Stands for an object's identity, and is the same in each run."""
        return self._numbers.setdefault(id(thing), (len(self._numbers), thing))[0]

    def shared(self, thing: object) -> tuple[int, int] | None:
        """Returns where a task finds an object that travels with the function."""
        entry = self._function_memo.get(id(thing))
        return (self._function_at, entry[0]) if entry else None
