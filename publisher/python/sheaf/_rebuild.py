"""Makes functions and classes again from what travelled. The pickles that `_travel` writes call into this module.

Each is made empty first and filled afterwards, because they may refer to one another in circles.
"""

from __future__ import annotations

import abc
import ast
import builtins
import collections
import marshal
import sys
import types
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import PathFinder
from typing import Any, NamedTuple

# A function and its parameters are pickled one by one. What they share is made once, and found again by its number.
_made: dict[int, Any] = {}
_filled: set[type] = set()

own_modules: dict[str | int, types.ModuleType] = {}
classes: dict[str, type] = {}  # by the names under which the sender knows them
generators: list[Any] = []  # that need a new seed for each call
sources: list[Source] = []  # for tracebacks
pending: list[Callable[[], None]] = []  # what must wait until the pickle has been read
script: types.ModuleType | None = None  # in an environment, where real process pools look for the script's definitions


class Source(NamedTuple):
    """A `def` or `lambda`, with what it takes to compile it out of its place."""

    text: str  # without decorators, in its columns
    file: str
    line: int
    free: tuple[str, ...]  # the variables of enclosing functions
    owner: str  # the enclosing class, which gives its name to __private ones
    flags: int  # of `from __future__`

    def compile(self) -> types.CodeType:
        is_lambda = self.text.lstrip().startswith("lambda")
        before = "(\n" if is_lambda else "if 1:\n" if self.text[0].isspace() else "\n"
        node = ast.parse(before + self.text + ("\n)" if is_lambda else ""), self.file).body[0]
        node = ast.increment_lineno(node.body[0] if isinstance(node, ast.If) else node, self.line - 2)
        name = getattr(node, "name", None)
        scope = f"global {name}" if name and name not in self.free else "pass"  # for calls to itself
        tree: Any = ast.parse(f"class {self.owner}:\n def _({', '.join(self.free)}): {scope}")
        tree.body[0].body[0].body.append(node)
        code: types.CodeType = compile(tree, self.file, "exec", self.flags, dont_inherit=True)
        for _ in ("class", "enclosing function", "function"):
            code = [c for c in code.co_consts if isinstance(c, types.CodeType)][-1]
        return code


def function(number: int, source: Source | bytes, scope_number: int, home: Any, cells: dict[str, int]) -> Any:
    if number not in _made:
        if isinstance(source, Source):
            sources.append(source)
        code = source.compile() if isinstance(source, Source) else marshal.loads(source)
        closure = tuple(_made.setdefault(cells[name], types.CellType()) for name in code.co_freevars)
        scope = vars(home or own_module("", scope_number))
        _made[number] = types.FunctionType(code, scope, closure=closure)
    return _made[number]


def fill_function(f: types.FunctionType, state: tuple[dict[str, Any], ...]) -> None:
    attributes, scope, free, _ = state
    for name, value in attributes.items():
        setattr(f, name, value)
    f.__globals__.update(scope)
    _publish(f)
    for name, cell in zip(f.__code__.co_freevars, f.__closure__ or ()):
        if name in free:
            cell.cell_contents = free[name]


def _publish(made: Any) -> None:
    """Lets pickle find a function or class by its name."""
    home = script if made.__module__ == "__main__" else own_modules.get(made.__module__)
    if script and home and made.__qualname__.isidentifier():
        vars(home).setdefault(made.__qualname__, made)


def run_pending() -> None:
    while pending:
        pending.pop(0)()


def fill_dispatcher(dispatcher: Any, registry: dict[type, Any]) -> None:
    for cls, f in registry.items():
        dispatcher.register(cls, f)


def empty_class(key: str, name: str, bases: tuple[type, ...], metaclass: type, body: dict[str, Any]) -> Any:
    def write(namespace: dict[str, Any]) -> None:
        for attribute, value in body.items():  # one by one: an enumeration watches for its members
            namespace[attribute] = value

    if key not in classes:
        # The user's hooks ran when the class was defined, and their effects travel, so they must not run again.
        hooks = [
            (cls, hook, vars(cls)[hook])
            for cls in classes.values()
            for hook in ("__init_subclass__", *(("__new__", "__init__") if issubclass(cls, type) else ()))
            if hook in vars(cls)
        ]
        for cls, hook, _ in hooks:
            delattr(cls, hook)
        classes[key] = types.new_class(name, bases, {"metaclass": metaclass}, write)
        for cls, hook, method in hooks:
            setattr(cls, hook, method)
    return classes[key]


def named_tuple(key: str, name: str, fields: tuple[str, ...], defaults: tuple[Any, ...] | None) -> Any:
    return classes.setdefault(key, collections.namedtuple(name, fields, defaults=defaults, rename=True))


def fill_class(
    cls: type, attributes: dict[str, Any], options: dict[str, Any] | None, fields: dict[str, dict[str, Any]]
) -> None:
    if cls in _filled:
        return
    _filled.add(cls)
    for name, value in attributes.items():
        type.__setattr__(cls, name, value)
        if hasattr(type(value), "__set_name__"):
            value.__set_name__(cls, name)
    if options is not None:  # a data class: its generated methods have no source, so they are generated again
        dataclasses = import_module("dataclasses")
        annotations = {name: field.pop("type") for name, field in fields.items()}
        cls.__annotations__ = {name: dataclasses.InitVar if f.pop("init_only") else Any for name, f in fields.items()}
        for name, field in fields.items():
            setattr(cls, name, dataclasses.field(**field))
        home, cls.__module__ = cls.__module__, __name__  # dataclasses needs a module that is loaded
        dataclasses.dataclass(cls, **options)
        cls.__module__, cls.__annotations__ = home, annotations
        for made in dataclasses.fields(cls):
            made.type = annotations[made.name]


def finish_class(cls: type, attributes: dict[str, Any]) -> None:
    for name, value in attributes.items():
        if name in vars(cls) and not name.startswith("__"):
            type.__delattr__(cls, name)  # restores their order
        type.__setattr__(cls, name, value)
    _publish(cls)
    if hasattr(abc, "update_abstractmethods"):
        abc.update_abstractmethods(cls)
    elif isinstance(cls, abc.ABCMeta):  # Python 3.9
        import_module("_abc")._abc_init(cls)


def field_types(cls: Any, kinds: dict[str, Any]) -> None:
    for name, kind in kinds.items():
        cls.__dataclass_fields__[name].type = kind


def order_subclasses(subclasses: list[type]) -> None:
    for cls in subclasses:
        type.__setattr__(cls, "__bases__", cls.__bases__)  # moves it to the end of its bases' lists


def register(pairs: list[tuple[abc.ABCMeta, type]]) -> None:
    for base, cls in pairs:
        abc.ABCMeta.register(base, cls)


def member(cls: Any, args: tuple[Any, ...], value: Any) -> Any:
    """Stands in for the __new__ of an enumeration, whose original arguments are gone."""
    made = cls._member_type_.__new__(cls, *args)
    made._value_ = value
    return made


def method(f: Any, obj: Any) -> Any:
    return types.MethodType(f, obj)


def once(number: int, value: Any) -> Any:
    return _made.setdefault(number, value)


def array(make: Any, args: tuple[Any, ...], axes: list[int], writeable: bool) -> Any:
    made = make(*args).transpose(axes)
    made.flags.writeable = writeable
    return made


def view(host: Any, shape: tuple[int, ...], dtype: Any, offset: int, strides: tuple[int, ...]) -> Any:
    return type(host)(shape, dtype, host.ravel("K"), offset, strides)


def ordered_set(kind: Any, items: tuple[Any, ...], singly: int, at_once: int) -> Any:
    """Adds the first items in two ways, which decides the table's size: a set makes room for a dictionary in advance."""
    return kind().union(items[:singly], dict.fromkeys(items[:at_once]), items)


def instance(cls: type, base: Any, args: tuple[Any, ...], *early: Any) -> Any:
    made = base.__new__(cls, *args)
    if early:
        _set_attributes(made, *early)
    return made


def fill_instance(obj: Any, state: tuple[Any, Any, Any]) -> None:
    base, content, attributes = state
    if base in (collections.OrderedDict, collections.Counter):  # their __init__ calls the subclass's methods
        for key, value in content[0].items():
            base.__setitem__(obj, key, value)
    elif content is not None:
        base.__init__(obj, *content)
    _set_attributes(obj, *attributes)


def fill_subtype(obj: Any, state: tuple[list[Any], Any]) -> None:
    of_base, attributes = state
    if of_base and hasattr(obj, "__setstate__"):
        obj.__setstate__(of_base[0])
    _set_attributes(obj, *attributes)


def _set_attributes(obj: Any, dictionary: dict[str, Any] | None, slots: dict[str, Any]) -> None:
    if dictionary is not None:
        object.__setattr__(obj, "__dict__", dictionary)
    for name, value in slots.items():
        object.__setattr__(obj, name, value)


def module(name: str) -> types.ModuleType:
    return import_module(name)


def own_module(name: str, number: int | None) -> types.ModuleType:
    """Returns one of the user's modules, which is empty at first. With a number, import statements do not find it."""
    key = name if number is None else number
    if key not in own_modules:
        made = own_modules[key] = types.ModuleType(name)
        vars(made)["__builtins__"] = builtins
        # Parts that were borrowed from scipy must not replace those of a runtime that has all of it.
        if number is None and not (name.partition(".")[0] == "scipy" and {"_preload", "sklearn"} <= sys.modules.keys()):
            _register(made)
    return own_modules[key]


def _register(made: types.ModuleType) -> None:
    parent, _, last = made.__name__.rpartition(".")
    path = None
    if parent:
        package = vars(own_module(parent, None))
        package.setdefault(last, made)
        path = package.setdefault("__path__", [])
    made.__file__ = made.__name__.replace(".", "/") + ".py"
    spec = PathFinder.find_spec(made.__name__, path)
    if spec:  # files of the package travel too, and it must find them
        vars(made).update(__spec__=spec, __loader__=spec.loader, __file__=spec.origin)
        if spec.submodule_search_locations:
            made.__path__ = spec.submodule_search_locations
    sys.modules[made.__name__] = made


def fill(target: Any, attributes: dict[str, Any]) -> Any:
    vars(target).update(attributes)
    return target


def configure(settings: dict[str, Any]) -> None:
    if "decimal context" in settings:
        import_module("decimal").setcontext(settings["decimal context"])
    for context, name, value in settings.get("mpmath settings", ()):
        setattr(getattr(import_module("mpmath"), context), name, value)
    for library, name, args, kwargs in settings.get("library settings", ()):
        if library in sys.modules or sys.platform != "wasi":  # a runtime that has the library starts with it
            getattr(import_module(library), name)(*args, **(sklearn_config(kwargs) if library == "sklearn" else kwargs))
    if "recursion limit" in settings:
        sys.setrecursionlimit(settings["recursion limit"])
    if "numpy print options" in settings:
        import_module("numpy").set_printoptions(**settings["numpy print options"])
    if "numpy errors" in settings:
        modes, handler = settings["numpy errors"]
        import_module("numpy").seterr(**modes)
        import_module("numpy").seterrcall(handler)
    for entry in reversed(settings.get("warning filters", ())):
        import_module("warnings").filterwarnings(*entry)


def sklearn_config(config: dict[str, Any]) -> dict[str, Any]:
    """Drops the settings that only the sender's version has."""
    return {name: config[name] for name in import_module("sklearn").get_config() if name in config}


def from_parts(build: Callable[..., Any], parts: list[Any]) -> Any:
    """Builds a parameter as a result is built, but without a limit on its size."""
    return build(parts, lambda _: None)


def nearest(home: str, name: str) -> Any:
    """Returns a member of a module, or else of the nearest package around it."""
    place = home
    while place:
        try:
            return getattr(import_module(place), name)
        except (ImportError, AttributeError):
            place = place.rpartition(".")[0]
    raise ImportError(f"tasks have no {home}.{name}")


def read_only(mapping: dict[Any, Any]) -> Any:
    return types.MappingProxyType(mapping)


def cached(f: Any, options: dict[str, Any], number: int) -> Any:
    return _made.setdefault(number, import_module("functools").lru_cache(**options)(f))


def decorated(number: int, decorator: str, signatures: list[str], f: Any) -> Any:
    return once(number, getattr(import_module("numba"), decorator)(signatures or None)(f))


def array_namespace(*_: Any, **__: Any) -> types.ModuleType:
    return import_module("numpy")


def unavailable(name: str) -> Any:
    return lambda *_, **__: sys.exit(f"{name} builds a Dask graph, which a task cannot do; use numpy inside tasks")


def seed_sequence(state: dict[str, Any]) -> Any:
    return import_module("numpy.random").SeedSequence(**state)


def unseeded(kind: type) -> Any:
    generators.append(kind())
    return generators[-1]


def bit_generator(state: dict[str, Any], seeds: Any) -> Any:
    bits = getattr(import_module("numpy.random"), state["bit_generator"])(seeds)  # spawn() uses the seeds
    bits.state = state
    return bits


def first(value: Any, _: object) -> Any:
    return value
