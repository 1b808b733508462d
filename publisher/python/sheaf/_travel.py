"""Packs functions and values for tasks, whose Python and numpy may be of other versions than the user's.

Values are pickled. The user's own functions and classes, which tasks cannot import, are put into the pickle as source.
The user's own modules are not imported by tasks either: they are rebuilt from the attributes that the code reads.
"""

from __future__ import annotations

import contextlib
import functools
import io
import itertools
import marshal
import operator
import pickle
import re
import sys
from collections.abc import Mapping
from importlib.util import MAGIC_NUMBER
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

from . import _borrowed, _instances, _libraries, _randomness, _rebuild, _relations, _sets, _source, _stack
from ._attributes import Attributes
from ._budgets import has_budget, uses_date
from ._classes import ATOMS, CACHED, METHODS, Classes, written
from ._compiled import Compiled
from ._errors import CannotTravel, refusal
from ._inventory import Inventory
from ._modules import Home
from ._reads import Reads, reads_of
from ._review import Review
from ._stand_ins import Call, Lazy, Named, named
from ._views import Views

SANDBOX_BYTECODE = b"\xa7\r\r\n"  # of CPython 3.11
CODE = (*METHODS, type)  # their source is reviewed, and their values have names of their own


class NeedsFiles(CannotTravel):
    """An attribute of one of the user's packages cannot travel, but tasks could import the package."""

    package: str


class Pickler(pickle.Pickler):
    def __init__(self, inventory: Inventory, review: Review, views: Views, is_function: bool) -> None:
        self.out = io.BytesIO()
        super().__init__(self.out, protocol=4)
        self.inventory, self.modules, self.review, self.is_function = inventory, inventory.modules, review, is_function
        self.shares = False  # whether the value refers to objects of the function, or is another parameter too
        self.path: list[Named] = []
        self.attributes, self.classes = Attributes(inventory, review), Classes(inventory)
        self.views, self.compiled = views, Compiled(inventory, review)
        self.sets: dict[int, tuple[Any, Call | None]] = {}  # each set and its replacement, by identity
        self.defined: list[Any] = []  # the functions and classes that travel by value
        self.related: set[tuple[int, str]] = set()  # what has been sent about them; see relations
        self.borrowed = 0  # functions of libraries that travel by value

    def pack(self, name: str, value: Any) -> None:
        try:
            whole = Named(name, value)
            self.shares = id(value) in self.inventory.repeated
            self.dump(Call(_rebuild.once, (self.inventory.number(value), whole)) if self.shares else whole)
        except _stack.Lacks:
            raise
        except Exception as error:  # noqa: BLE001 - a class may refuse with any
            why = re.sub(r"^cannot pickle '(.+)' \w+", r"a \1 cannot be pickled; create it in the task", str(error))
            path = self.path
            for depth, step in enumerate(self.path):
                library = self.modules.borrowed(step.module)
                if library:  # name the way into the library, and not its internals
                    path, why = self.path[: depth + ("." in step.name)], _borrowed.LIBRARIES[library]
                    break
            if why == _borrowed.LIBRARIES["scipy"]:
                self.modules.include(["scipy"])
            *users, last = [step.name for step in path] or [name]
            used = f" (used by {' > '.join(users[:8])})" if users else ""
            text = f"{last}{used} cannot be sent to tasks: {why}"
            for step in reversed(self.path):
                if self.modules.by_value(step.module) and self.modules.home(step.module) is Home.OWN:
                    failure = NeedsFiles(text)
                    failure.package = step.module
                    raise failure from None
            raise refusal(text) from None

    def relations(self) -> Any:
        """Returns what follows the value. It depends on all the code seen so far, and may bring more code."""
        found = []
        names = self.review.names | self.inventory.names if self.defined else set()
        for obj in self.defined:
            for name, function, args in _relations.calls(obj, names):
                if (id(obj), name) not in self.related:
                    self.related.add((id(obj), name))
                    found.append(Named(f"{obj.__name__}.{name}", Call(function, args)))
        unpickles = names & {"pickle", "shelve"} and names & {"load", "loads", "Unpickler", "shelve"}
        for module, name, cls in self.attributes.classes() if unpickles else ():  # a pickle may name any of them
            if (id(module), name) not in self.related:
                self.related.add((id(module), name))
                call = Call(setattr, (self.attributes.bare(module), name, Named(cls.__name__, cls, module.__name__)))
                found.append(Named(module.__name__, call))
        return [*found, Lazy(self.relations)] if found else self.settings()

    def settings(self) -> Call | None:
        found = _libraries.settings(self.review.names | self.modules.installed)
        found.update(self.compiled.settings())
        if self.is_function:
            found.update(_libraries.standard_settings(self.inventory.classes.values()))
        return Call(_rebuild.configure, (named(found),)) if found else None

    def persistent_id(self, obj: Any) -> tuple[int, int] | Call | None:
        """Sees every object, including the built-in ones that bypass `reducer_override`."""
        if type(obj) in ATOMS or type(obj) is tuple or obj is _rebuild.first:
            return None
        if self.path and isinstance(obj, (str, bytes, dict)) and not isinstance(self.path[-1].value, CODE):
            self.review.value(self.path[-1].name, obj)
        place = None if type(obj) in (str, bytes) else self.inventory.shared(obj)
        self.shares |= place is not None
        return self.a_set(obj) if place is None and isinstance(obj, (set, frozenset)) else place

    def a_set(self, obj: Any) -> Call | None:
        """Returns a replacement for a set whose order pickle would change."""
        if id(obj) not in self.sets:
            try:
                recipe = _sets.recipe(obj)
            except _sets.OrderLost:
                recipe = None
                self.review.notes.append(
                    f"a set in {self.path[-1].name} has a different order in tasks; "
                    "if you loop over it, use a sorted list instead"
                )
            self.sets[id(obj)] = obj, Call(_rebuild.ordered_set, recipe) if recipe else None
        return self.sets[id(obj)][1]

    def objects(self) -> dict[int, tuple[int, Any]]:
        """Returns each pickled object and its index in the unpickler's memo, by identity."""
        memo = self.memo.copy()
        return {**memo, **{key: (memo[id(call)][0], obj) for key, (obj, call) in self.sets.items() if call}}

    def leave(self) -> Any:
        if len(self.path) == 1:
            return self.relations()
        self.path.pop()
        return None

    def reducer_override(self, obj: Any) -> Any:
        if obj is _rebuild.first:
            return NotImplemented
        if isinstance(obj, Named):
            self.path.append(obj)
            if not obj.name.endswith("__") and not isinstance(obj.value, Call):
                self.review.values[obj.name] = obj.value
            return _rebuild.first, (obj.value, Lazy(self.leave))
        if isinstance(obj, Lazy):
            return _rebuild.first, (obj.function(), None)
        if isinstance(obj, Call):
            return obj.function, obj.args
        if type(obj).__name__ == "memmap" and getattr(obj, "mode", None) in ("r+", "w+"):
            self.review.notes.append(
                f"{self.path[-1].name} holds a writable memmap, but tasks get a copy, so their writes are lost; "
                "return the values instead, or open it with mode='r'"
            )
        self.review.uses(obj.__name__ if isinstance(obj, ModuleType) else type(obj).__module__)
        if isinstance(obj, ModuleType):
            return self.borrow(obj) or self.attributes.whole_module(obj)
        reduced = self.views.reduce(obj, self.path[-1].name) if self.path else None
        reduced = (
            reduced or self.compiled.reduce(obj) or self.generator(obj) or self.borrow(obj) or _libraries.reduce(obj)
        )
        if reduced:
            return reduced
        if (
            isinstance(obj, MethodType)
            and isinstance(obj.__func__, FunctionType)
            and not self.modules.importable(obj.__func__.__module__ or "")
        ):
            return _rebuild.method, (obj.__func__, obj.__self__)  # its name may now mean another function
        if not isinstance(obj, (type, FunctionType, BuiltinFunctionType, CACHED)):
            return self.instance(obj)
        if self.by_name(obj):
            if obj in (pickle.load, pickle.loads, pickle.Unpickler):
                self.review.names |= {"pickle", "load"}
            self.attributes.allow([obj])
            return self.compiled.moved(obj) or NotImplemented
        if isinstance(obj, CACHED):
            args = obj.__wrapped__, obj.cache_parameters(), self.inventory.number(obj)
            added = {k: v for k, v in vars(obj).items() if k != "cache_parameters" and not k.startswith("__")}
            return _rebuild.cached, args, named(added), None, None, _rebuild.fill
        if not _borrowed.library_of(obj):
            self.defined.append(obj)
        return self.classes.reduce(obj) if isinstance(obj, type) else self.function(obj)

    def borrow(self, obj: Any) -> tuple[Any, ...] | None:
        return _borrowed.reduce(obj) if self.modules.borrowed(_borrowed.library_of(obj)) else None

    def instance(self, obj: Any) -> Any:
        kind: Any = type(obj)
        if self.modules.home(kind.__module__) is Home.INSTALLED:  # its pickle may not mention its class
            self.modules.need(kind.__module__)
        if not self.modules.importable(kind.__module__):
            own = [cls for cls in kind.__mro__ if not self.modules.importable(cls.__module__)]
            hooks = {k for cls in own for k in vars(cls).keys() & _instances.HOOKS if written(k, vars(cls)[k])}
            # A constructor cannot run while the table of instances that it consults is still being unpickled.
            interned = hooks == {"__reduce__"} and "__new__" in vars(kind) and kind in self.classes.unfinished
            whole = _instances.reduce(obj, own) if interned or not hooks else None
            if whole:
                return whole
        if kind.__reduce__ is object.__reduce__ or self.modules.importable(
            getattr(obj, "__module__", "") or "builtins"
        ):
            return NotImplemented
        reduced = obj.__reduce_ex__(4)
        if isinstance(reduced, str):
            raise CannotTravel("it is pickled by its name alone; create it in the task")
        return reduced

    def by_name(self, obj: Any) -> bool:
        """Whether tasks can import a function or class. If so, its module is taken along."""
        home = obj.__module__ or ""
        if home == "builtins" or isinstance(obj, BuiltinFunctionType):
            self.modules.need(home or "builtins")
            return True
        with contextlib.suppress(AttributeError, KeyError):
            if operator.attrgetter(obj.__qualname__)(sys.modules[home]) is obj and self.modules.importable(home):
                self.modules.need(home)
                return True
        return False

    def generator(self, obj: Any) -> tuple[Any, ...] | None:
        """Notes a random generator. Each task replaces the function's unseeded generators with new ones."""
        state = _randomness.state_of(obj)
        self.review.has_generator |= state is not None or bool(_randomness.global_generator(obj))
        if state is None:
            return None
        hidden = sys.modules.get("numpy.random.mtrand")
        if hidden and obj is hidden._rand and "scipy" in self.modules.installed:  # its distributions refer to it
            return getattr, (hidden, "_rand")
        name = self.path[-1].name
        if not self.is_function or not _randomness.unseeded(obj, name, self.review.files):
            self.review.generators[state] = name
            return None
        self.review.notes.append(
            f"the random generator in {name} has no seed, so each task gets a new one; "
            f"to choose the numbers, {_randomness.REMEDY}"
        )
        return _rebuild.unseeded, (type(obj),)

    def function(self, f: Any) -> tuple[Any, ...]:
        if f.__globals__ is vars(functools) and hasattr(f, "registry"):
            state = dict(f.registry)
            return functools.singledispatch, (f.__wrapped__,), state, None, None, _rebuild.fill_dispatcher
        source = _source.source_of(f)
        if source is None and self.modules.environment:
            self.inventory.bytecode.append(f.__name__)
        elif source is None and MAGIC_NUMBER != SANDBOX_BYTECODE:
            raise CannotTravel(_source.MISSING.format(f.__name__))
        code = _source.compiled(source) if source else _source.relocated(f.__code__, _source.file_of(f))
        reads = reads_of(code)
        library = self.modules.borrowed(f.__globals__.get("__name__"))
        if library:
            self.borrowed += 1
            if self.borrowed > _borrowed.MAX_FUNCTIONS:
                raise CannotTravel(_borrowed.LIBRARIES[library])
        else:
            self.review.files.add(f.__code__.co_filename)
            self.review.code(f.__name__, reads)
            if source and uses_date(source.text):
                raise CannotTravel(
                    "it computes with today's date, but a task's clock starts in the year 2000; "
                    "replace the date with a parameter"
                )
            if source and has_budget(source.text, f.__globals__):
                self.review.budgets.append(f.__name__)
            self.review.source(f.__name__, source.text if source else "\n".join(sorted(reads.strings)))

        number = self.inventory.number
        home = sys.modules.get(f.__globals__.get("__name__"))
        if not home or vars(home) is not f.__globals__ or not self.modules.by_value(home.__name__):
            home = None
        cells = dict(zip(f.__code__.co_freevars, f.__closure__ or ()))
        closure = {name: number(cell) for name, cell in cells.items()}
        # Later versions of marshal's format depend on reference counts, and so differ from run to run.
        args = (
            number(f),
            source or marshal.dumps(code, 2),
            number(f.__globals__),
            home and self.attributes.bare(home),
            closure,
        )
        contents = Lazy(lambda: self.contents(f, reads, cells, home))
        if self.classes.postponed[-1] is None:
            return _rebuild.function, args, contents, None, None, _rebuild.fill_function
        self.classes.postponed[-1].append(Call(_rebuild.fill_function, (f, contents)))
        return _rebuild.function, args

    def contents(self, f: Any, reads: Reads, cells: Mapping[str, Any], home: ModuleType | None) -> tuple[Any, ...]:
        """Returns the state for `_rebuild.fill_function`."""
        used = {
            "__name__",
            "__package__",
            *reads.globals,
            *(reads.in_expressions() if self.modules.environment or self.modules.stack else ()),
        }
        modules = list(self.attributes.imports(reads, f.__globals__.get("__package__") or ""))
        by_string = {"globals", "eval", "exec"} & reads.globals - f.__globals__.keys()
        library = self.modules.borrowed(f.__globals__.get("__name__"))
        if not library and (by_string or ("modules",) in reads.chains.get("sys", ())):
            if home and any(step.module for step in self.path):
                modules.append(home)
            else:
                used.update(word for text in reads.strings for word in re.findall(r"\w+", text))
                self.review.notes.append(
                    f"{f.__name__} looks up variables with {min(by_string, default='sys.modules')}, but tasks get only "
                    "the globals that its code names; put the others in a dictionary, and use that"
                )
        scope = {name: f.__globals__[name] for name in sorted(used) if name in f.__globals__}
        free = {}
        for name, cell in cells.items():
            with contextlib.suppress(ValueError):  # it has no value yet
                free[name] = cell.cell_contents
        for values, owner in ((scope, library or ""), (free, "")):
            for name, value in values.items():
                values[name] = Named(name, self.attributes.read(value, reads.chains.get(name, [()])), owner)

        defaults = f.__defaults__ or ()
        positional = f.__code__.co_varnames[: f.__code__.co_argcount]
        names = itertools.chain(reversed(positional), itertools.repeat("a default"))
        attributes = {
            **{name: getattr(f, name) for name in ("__name__", "__qualname__", "__module__", "__doc__")},
            "__defaults__": tuple(map(Named, names, reversed(defaults)))[::-1] or None,
            "__kwdefaults__": named(f.__kwdefaults__ or {}) or None,
            **named(vars(f), f.__name__ + "."),
        }
        return attributes, scope, free, modules
