"""Chooses the attributes of modules that travel: those that the code reads or imports."""

from __future__ import annotations

import contextlib
import re
import sys
from collections.abc import Iterable, Iterator
from importlib import import_module
from importlib.util import resolve_name
from types import FunctionType, ModuleType
from typing import Any

from . import _borrowed, _randomness, _rebuild, _values
from ._errors import Error
from ._inventory import Inventory
from ._modules import Home
from ._reads import WRITTEN, Chain, Reads, reads_of
from ._review import Review
from ._stand_ins import Call, Named

# What the import system puts into modules.
IMPORTED = re.compile(r"__(name|package|loader|spec|path|file|cached|builtins|annotat\w+|warningregistry)__")


class Attributes:
    def __init__(self, inventory: Inventory, review: Review) -> None:
        self.inventory, self.modules, self.review = inventory, inventory.modules, review
        self.rebuilt: dict[ModuleType, None] = {}  # the user's modules that travel by value
        self.searched: set[str] = set()  # the packages whose unloaded files are taken along

    def allow(self, values: Iterable[Any]) -> None:
        """Lets results be instances of the user's own classes among values that tasks import."""
        for value in values:
            if isinstance(value, type) and self.modules.home(value.__module__) is Home.OWN:
                self.inventory.allow(value)

    def bare(self, module: ModuleType) -> Any:
        """Returns what is unpickled as a module, without sending any of its attributes."""
        if not self.modules.by_value(module.__name__):
            return module
        if not _borrowed.library_of(module):
            self.rebuilt[module] = None
            self.review.files.add(vars(module).get("__file__") or "")
        registered = sys.modules.get(module.__name__) is module
        return Call(_rebuild.own_module, (module.__name__, None if registered else self.inventory.number(vars(module))))

    def whole_module(self, module: ModuleType) -> tuple[Any, ...]:
        """Pickles a module that is used as a value, so that any of its attributes may be read."""
        name = module.__name__
        if not self.modules.by_value(name):
            self.modules.need(name)
            self.allow(list(vars(module).values()) if self.modules.home(name) is Home.OWN else ())
            return _rebuild.module, ("os.path" if name == "ntpath" else name,)
        state = {k: Named(f"{name}.{k}", v, name) for k, v in vars(module).items() if not IMPORTED.fullmatch(k)}
        return _rebuild.first, (self.bare(module), None), state, None, None, _rebuild.fill

    def read(self, value: Any, chains: Iterable[Chain]) -> Any:
        """Returns what to pickle for a value of which code reads these attributes. Only modules are trimmed."""
        self.review.draws.update(filter(None, [_randomness.global_generator(value)]))
        if not isinstance(value, ModuleType):
            return value
        name, members = value.__name__, vars(value)
        own = self.modules.by_value(name)
        wanted: dict[str, list[Chain]] = {}
        for chain in sorted(chains):
            if own and chain[:1] in ((), ("__dict__",), ("__getattribute__",)):
                return value
            if chain and chain[0] != WRITTEN and not IMPORTED.fullmatch(chain[0]):
                if self.modules.borrowed(name):
                    getattr(value, chain[0], None)  # scipy imports its subpackages on first use
                wanted.setdefault(chain[0] if chain[0] in members else "__getattr__", []).append(chain[1:])
        state, submodules = {}, []
        for key in filter(members.__contains__, wanted):
            member = self.read(members[key], wanted[key])
            if own or (not key.startswith("__") and self.is_setting(name, member)):
                state[key] = Named(f"{name}.{key}", member, name)
            elif f"{name}.{key}" in sys.modules and isinstance(members[key], ModuleType):
                submodules.append(member)
        return Call(_rebuild.first, (Call(_rebuild.fill, (self.bare(value), state)), submodules))

    def is_setting(self, module: str, value: Any) -> bool:
        """Reports whether the user may have assigned this attribute of a module that tasks import."""
        if isinstance(value, FunctionType):
            homes = (value.__module__, value.__globals__.get("__name__"))
            return all(home in sys.modules and not self.modules.importable(home) for home in homes)
        return self.modules.home(module) is not Home.SANDBOX and _values.is_literal(value, depth=3)

    def imports(self, reads: Reads, package: str) -> Iterator[Any]:
        """Yields what the code's import statements need."""
        if reads.names & {"import_module", "__import__"}:  # any module of the packages that it names
            for top in sorted({text.partition(".")[0] for text in (package, *reads.strings, *reads.globals)}):
                if top.isidentifier() and self.modules.by_value(top) and self.modules.home(top) is Home.OWN:
                    yield [sys.modules[name] for name in sorted(sys.modules) if name.partition(".")[0] == top]
                    yield from self.unloaded(top)
        for name, member, variable, conditional in reads.imports:
            if name.startswith(".") and len(name) - len(name.lstrip(".")) > bool(package) + package.count("."):
                continue  # it fails here, too
            name = resolve_name(name, package)
            guarded = conditional or bool(reads.names & {"ImportError", "ModuleNotFoundError"})
            if not self.follows(name, package, guarded):
                continue
            top, module = name.partition(".")[0], sys.modules.get(name)
            chains = reads.chains.get(variable, {()} if member else set())
            if member:
                chains = {()} if member == "*" else {(member, *chain) for chain in chains}
            if self.modules.by_value(name):
                if module is None or (member and member not in vars(module)):
                    yield from self.unloaded(top)
                yield module and self.bare(module)
            wanted = self.read(module if member else sys.modules.get(top), chains)
            needed = top in self.modules.installed | self.modules.reimported
            if self.modules.by_value(name) or needed or (top in self.modules.stack and _has_settings(wanted)):
                yield wanted

    def follows(self, module: str, package: str, guarded: bool) -> bool:
        """Prepares for an import statement in a package, and reports whether it can succeed in tasks."""
        library, home = self.modules.borrowed(package), self.modules.home(module)
        if library and library == _borrowed.library(module):
            with contextlib.suppress(ImportError):
                import_module(module)
            return True
        if library and home is not Home.SANDBOX:
            return False  # an optional dependency
        self.review.uses(module)
        try:
            if home not in (Home.OWN, Home.NOWHERE) or self.modules.built_in(module):
                self.modules.expect(module, guarded)
            elif home is Home.NOWHERE:
                self.modules.imported.add(module.partition(".")[0])
        except Error as error:
            notes = self.review.notes if self.modules.built_in(module) else self.review.failing_imports
            notes.append(f"import {module} works here, but raises ImportError in tasks: {error}")
            return False
        return True

    def unloaded(self, top: str) -> Iterator[Any]:
        """Sends the files of modules that a call would import for the first time, and yields what they need."""
        if top not in self.searched:
            self.searched.add(top)
            for package, code in self.modules.unloaded(top):
                self.review.code(code.co_filename, reads_of(code))
                yield self.bare(sys.modules[package]) if package in sys.modules else None
                yield from self.imports(reads_of(code), package)

    def classes(self) -> Iterator[tuple[ModuleType, str, type]]:
        """Yields the classes of the modules that travel, and of the user's modules that those import."""
        modules = list(self.rebuilt)
        for module in modules:
            for name, value in list(vars(module).items()):
                home = sys.modules.get(value.__module__) if isinstance(value, (type, FunctionType)) else value
                if home is module and isinstance(value, type):
                    yield module, name, value
                elif isinstance(home, ModuleType) and home not in modules:
                    own = self.modules.by_value(home.__name__) and self.modules.home(home.__name__) is Home.OWN
                    modules += [home] if own else []


def _has_settings(read: Any) -> bool:
    """Reports whether what `Attributes.read` returned sets any attribute of a module."""
    if not isinstance(read, Call):
        return False
    fill, submodules = read.args
    return bool(fill.args[1]) or any(map(_has_settings, submodules))
