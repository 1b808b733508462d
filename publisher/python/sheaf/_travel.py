"""Packs functions and values for tasks, whose Python and numpy may be of other versions than the user's.

Values are pickled. The user's own functions and classes, which tasks cannot import, are put into the pickle as source.
The user's own modules are not imported by tasks either: they are rebuilt from the attributes that the code reads.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import io
import itertools
import marshal
import operator
import pickle
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum
from importlib import import_module
from importlib.util import MAGIC_NUMBER, resolve_name
from types import BuiltinFunctionType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any

from . import _borrowed, _instances, _libraries, _randomness, _rebuild, _relations, _source, _values
from ._errors import CannotTravel, Error, refusal
from ._modules import Home
from ._reads import WRITTEN, Chain, Reads, reads_of
from ._review import Review

if TYPE_CHECKING:
    from ._luggage import Luggage

SANDBOX_BYTECODE = b"\xa7\r\r\n"  # of CPython 3.11
CACHED = type(functools.lru_cache(len))
METHODS = (FunctionType, CACHED, property, classmethod, staticmethod, functools.cached_property)
CODE = (*METHODS, type)  # their source is reviewed, and their values have names of their own
ATOMS = (int, float, bool, type(None))

# What the import system puts into modules.
IMPORTED = re.compile(r"__(name|package|loader|spec|path|file|cached|builtins|annotat\w+|warningregistry)__")

# What Python puts into classes by itself.
IMPLIED = re.compile(
    r"_abc_impl|__(dict|weakref|slots|slotnames|annotat\w+|orig_bases|parameters|type_params|abstractmethods"
    r"|dataclass_\w+|firstlineno|static_attributes|subclasshook|classdictcell)__"
)


class NeedsFiles(CannotTravel):
    """An attribute of one of the user's packages cannot travel, but tasks could import the package."""

    package: str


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
    module: str = ""  # whose attribute it is


@dataclasses.dataclass
class _Lazy:
    """Is unpickled as what a function returns here, when the pickler reaches it."""

    function: Callable[[], Any]


def _named(values: Mapping[str, Any], prefix: str = "") -> dict[str, _Named]:
    return {name: _Named(prefix + name, value) for name, value in values.items()}


class Pickler(pickle.Pickler):
    def __init__(self, luggage: Luggage, review: Review, is_function: bool) -> None:
        self.out = io.BytesIO()
        super().__init__(self.out, protocol=4)
        self.luggage, self.modules, self.review, self.is_function = luggage, luggage.modules, review, is_function
        self.shares = False  # whether the value refers to objects of the function, or is another parameter too
        self.path: list[_Named] = []
        self.searched: set[str] = set()  # the packages whose unloaded files are taken along
        self.postponed: list[list[_Call] | None] = [None]  # see a_class
        self.unfinished: list[type] = []  # the classes that are being pickled
        self.defined: list[Any] = []  # the functions and classes that travel by value
        self.related: set[tuple[int, str]] = set()  # what has been sent about them; see relations
        self.borrowed = 0  # functions of libraries that travel by value

    def pack(self, name: str, value: Any) -> None:
        try:
            named = _Named(name, value)
            self.shares = id(value) in self.luggage.repeated
            self.dump(_Call(_rebuild.once, (self.luggage.number(value), named)) if self.shares else named)
        except Exception as error:  # noqa: BLE001 - a class may refuse with any
            why = re.sub(r"^cannot pickle '(.+)' \w+", r"a \1 cannot be pickled; create it in the task", str(error))
            path = self.path
            for depth, step in enumerate(self.path):
                library = _borrowed.library(step.module)
                if library:  # name the way into the library, and not its internals
                    path, why = self.path[: depth + ("." in step.name)], _borrowed.LIBRARIES[library]
                    break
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
        names = self.review.names | self.luggage.names if self.defined else set()
        for obj in self.defined:
            for name, function, args in _relations.calls(obj, names):
                if (id(obj), name) not in self.related:
                    self.related.add((id(obj), name))
                    found.append(_Named(f"{obj.__name__}.{name}", _Call(function, args)))
        return [*found, _Lazy(self.relations)] if found else self.settings()

    def settings(self) -> _Call | None:
        found = _libraries.settings(self.review.names | self.modules.installed)
        if self.is_function:
            found.update(_libraries.standard_settings(self.luggage.classes.values()))
        return _Call(_rebuild.configure, (_named(found),)) if found else None

    def persistent_id(self, obj: Any) -> tuple[int, int] | None:
        """Sees every object, including the built-in ones that bypass `reducer_override`."""
        if type(obj) in ATOMS or type(obj) is tuple or obj is _rebuild.first:
            return None
        if self.path and isinstance(obj, (str, bytes, dict)) and not isinstance(self.path[-1].value, CODE):
            self.review.value(self.path[-1].name, obj)
        place = None if type(obj) in (str, bytes) else self.luggage.shared(obj)
        self.shares |= place is not None
        return place

    def leave(self) -> Any:
        if len(self.path) == 1:
            return self.relations()
        self.path.pop()
        return None

    def reducer_override(self, obj: Any) -> Any:
        if obj is _rebuild.first:
            return NotImplemented
        if isinstance(obj, _Named):
            self.path.append(obj)
            if not obj.name.endswith("__") and not isinstance(obj.value, _Call):
                self.review.values[obj.name] = obj.value
            return _rebuild.first, (obj.value, _Lazy(self.leave))
        if isinstance(obj, _Lazy):
            return _rebuild.first, (obj.function(), None)
        if isinstance(obj, _Call):
            return obj.function, obj.args
        self.review.uses(obj.__name__ if isinstance(obj, ModuleType) else type(obj).__module__)
        if isinstance(obj, ModuleType):
            return _borrowed.reduce(obj) or self.whole_module(obj)
        reduced = self.generator(obj) or _borrowed.reduce(obj) or _libraries.reduce(obj)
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
            self.allow([obj])
            return NotImplemented
        if isinstance(obj, CACHED):
            args = obj.__wrapped__, obj.cache_parameters(), self.luggage.number(obj)
            added = {k: v for k, v in vars(obj).items() if k != "cache_parameters" and not k.startswith("__")}
            return _rebuild.cached, args, _named(added), None, None, _rebuild.fill
        if not _borrowed.library_of(obj):
            self.defined.append(obj)
        return self.a_class(obj) if isinstance(obj, type) else self.function(obj)

    def instance(self, obj: Any) -> Any:
        kind: Any = type(obj)
        if self.modules.home(kind.__module__) is Home.INSTALLED:  # its pickle may not mention its class
            self.modules.need(kind.__module__)
        if not self.modules.importable(kind.__module__):
            own = [cls for cls in kind.__mro__ if not self.modules.importable(cls.__module__)]
            hooks = {k for cls in own for k in vars(cls).keys() & _instances.HOOKS if _written(k, vars(cls)[k])}
            # A constructor cannot run while the table of instances that it consults is still being unpickled.
            interned = hooks == {"__reduce__"} and "__new__" in vars(kind) and kind in self.unfinished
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

    def allow(self, values: Iterable[Any]) -> None:
        """Lets results be instances of the user's own classes among values that tasks import."""
        for value in values:
            if isinstance(value, type) and self.modules.home(value.__module__) is Home.OWN:
                self.luggage.allow(value)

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
        if state is None:
            return None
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
        if source is None and MAGIC_NUMBER != SANDBOX_BYTECODE:
            raise CannotTravel(
                f"the source code of {f.__name__} is missing or has changed since it was loaded; "
                "define it in a file or a notebook, or reload its module"
            )
        code = _source.compiled(source) if source else _source.relocated(f.__code__, _source.file_of(f))
        reads = reads_of(code)
        library = _borrowed.library(f.__globals__.get("__name__"))
        if library:
            self.borrowed += 1
            if self.borrowed > _borrowed.MAX_FUNCTIONS:
                raise CannotTravel(_borrowed.LIBRARIES[library])
        else:
            self.review.files.add(f.__code__.co_filename)
            self.review.code(f.__name__, reads)
            self.review.source(f.__name__, source.text if source else "\n".join(sorted(reads.strings)))

        number = self.luggage.number
        home = sys.modules.get(f.__globals__.get("__name__"))
        if not home or vars(home) is not f.__globals__ or not self.modules.by_value(home.__name__):
            home = None
        cells = dict(zip(f.__code__.co_freevars, f.__closure__ or ()))
        closure = {name: number(cell) for name, cell in cells.items()}
        # Later versions of marshal's format depend on reference counts, and so differ from run to run.
        args = number(f), source or marshal.dumps(code, 2), number(f.__globals__), home and self.bare(home), closure
        contents = _Lazy(lambda: self.contents(f, reads, cells, home))
        if self.postponed[-1] is None:
            return _rebuild.function, args, contents, None, None, _rebuild.fill_function
        self.postponed[-1].append(_Call(_rebuild.fill_function, (f, contents)))
        return _rebuild.function, args

    def contents(self, f: Any, reads: Reads, cells: Mapping[str, Any], home: ModuleType | None) -> tuple[Any, ...]:
        """Returns the state for `_rebuild.fill_function`."""
        used = {"__name__", "__package__", *reads.globals}
        modules = list(self.imports(reads, f.__globals__.get("__package__") or ""))
        by_string = {"globals", "eval", "exec"} & reads.globals - f.__globals__.keys()
        library = _borrowed.library(f.__globals__.get("__name__"))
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
                values[name] = _Named(name, self.read(value, reads.chains.get(name, [()])), owner)

        defaults = f.__defaults__ or ()
        positional = f.__code__.co_varnames[: f.__code__.co_argcount]
        names = itertools.chain(reversed(positional), itertools.repeat("a default"))
        attributes = {
            **{name: getattr(f, name) for name in ("__name__", "__qualname__", "__module__", "__doc__")},
            "__defaults__": tuple(map(_Named, names, reversed(defaults)))[::-1] or None,
            "__kwdefaults__": _named(f.__kwdefaults__ or {}) or None,
            **_named(vars(f), f.__name__ + "."),
        }
        return attributes, scope, free, modules

    def bare(self, module: ModuleType) -> Any:
        """Returns what is unpickled as a module, without sending any of its attributes."""
        if not self.modules.by_value(module.__name__):
            return module
        if not _borrowed.library_of(module):
            self.review.files.add(vars(module).get("__file__") or "")
        registered = sys.modules.get(module.__name__) is module
        return _Call(_rebuild.own_module, (module.__name__, None if registered else self.luggage.number(vars(module))))

    def whole_module(self, module: ModuleType) -> tuple[Any, ...]:
        """Pickles a module that is used as a value, so that any of its attributes may be read."""
        name = module.__name__
        if not self.modules.by_value(name):
            self.modules.need(name)
            self.allow(list(vars(module).values()) if self.modules.home(name) is Home.OWN else ())
            return _rebuild.module, ("os.path" if name == "ntpath" else name,)
        state = {k: _Named(f"{name}.{k}", v, name) for k, v in vars(module).items() if not IMPORTED.fullmatch(k)}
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
                if _borrowed.library(name):
                    getattr(value, chain[0], None)  # scipy imports its subpackages on first use
                wanted.setdefault(chain[0] if chain[0] in members else "__getattr__", []).append(chain[1:])
        state, submodules = {}, []
        for key in filter(members.__contains__, wanted):
            member = self.read(members[key], wanted[key])
            if own or self.is_setting(name, member):
                state[key] = _Named(f"{name}.{key}", member, name)
            elif f"{name}.{key}" in sys.modules and isinstance(members[key], ModuleType):
                submodules.append(member)
        return _Call(_rebuild.first, (_Call(_rebuild.fill, (self.bare(value), state)), submodules))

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
        for name, member, variable in reads.imports:
            if name.startswith(".") and len(name) - len(name.lstrip(".")) > bool(package) + package.count("."):
                continue  # it fails here, too
            name = resolve_name(name, package)
            if not self.follows(name, package):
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
            if self.modules.by_value(name) or top in self.modules.installed | self.modules.reimported:
                yield wanted

    def follows(self, module: str, package: str) -> bool:
        """Prepares for an import statement in a package, and reports whether it can succeed in tasks."""
        library, home = _borrowed.library(package), self.modules.home(module)
        if library and library == _borrowed.library(module):
            with contextlib.suppress(ImportError):
                import_module(module)
            return True
        if library and home is not Home.SANDBOX:
            return False  # an optional dependency
        self.review.uses(module)
        try:
            if home not in (Home.OWN, Home.NOWHERE):
                self.modules.need(module)
        except Error as error:
            self.review.notes.append(f"import {module} works here, but raises ImportError in tasks: {error}")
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

    def a_class(self, cls: Any) -> tuple[Any, ...]:
        if type(cls).__name__ == "_TypedDictMeta":
            return _rebuild.first, (dict, None)  # all that it is while a program runs
        own = {
            name: value for name, value in vars(cls).items() if not IMPLIED.fullmatch(name) and _written(name, value)
        }
        body = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
        key = self.luggage.allow(cls)
        make: Callable[..., Any] = _rebuild.empty_class
        args: tuple[Any, ...] = key, cls.__name__, vars(cls).get("__orig_bases__", cls.__bases__), type(cls), body
        members = []
        if issubclass(cls, Enum):
            own = {name: value for name, value in own.items() if _added_to_enum(cls, name, value)}
            if any(_written("__new__", vars(c)["__new_member__"]) for c in cls.__mro__ if "__new_member__" in vars(c)):
                body["__new__"] = _rebuild.member
            content = getattr(vars(cls)["_member_type_"], "__getnewargs__", lambda _: ())
            for name, member in cls.__members__.items():
                body[name] = (content(member), member.value) if "__new__" in body else member.value
                added = {k: v for k, v in vars(member).items() if not (k.startswith("_") and k.endswith("_"))}
                members.append(_Call(_rebuild.fill, (_Call(operator.getitem, (cls, name)), added)))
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
        contents: list[_Call] = []
        prefix = cls.__name__ + "."
        self.unfinished.append(cls)
        steps = [
            _Lazy(lambda: self.postponed.extend([None, contents])),
            _Call(_rebuild.fill_class, (cls, _named(early, prefix), *_as_dataclass(cls, own))),
            _Lazy(self.postponed.pop),
            members,
            _Call(_rebuild.finish_class, (cls, _named(own, prefix))),
            _Lazy(self.postponed.pop),
            _Lazy(lambda: self.unfinished.remove(cls)),
        ]
        return make, args, steps, None, None, _rebuild.first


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


def _added_to_enum(cls: Any, name: str, value: Any) -> bool:
    """Reports whether an attribute is missing from an enumeration that was made from its members alone."""
    internal = name in cls.__members__ or (name.startswith("_") and name.endswith("_"))
    return isinstance(value, METHODS) or name == "_boundary_" or not internal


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
            simple = isinstance(field.type, str) or field.type in (int, float, bool, str, list, dict, tuple)
            given["type"] = field.type if simple else object  # other annotations may need packages that cannot travel
            fields[name] = {**given, "metadata": dict(field.metadata), "init_only": "INITVAR" in kind}
    return options, _named(fields, cls.__name__ + ".")
