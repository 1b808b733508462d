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
from importlib import import_module
from typing import Any, NamedTuple

# A function and its parameters are pickled one by one. What they share is made once, and found again by its number.
_made: dict[int, Any] = {}
_filled: set[type] = set()

sources: list[Source] = []  # for tracebacks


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


def function(number: int, source: Source | bytes, module: int, cells: dict[str, int]) -> Any:
    if number not in _made:
        if isinstance(source, Source):
            sources.append(source)
        code = source.compile() if isinstance(source, Source) else marshal.loads(source)
        closure = tuple(_made.setdefault(cells[name], types.CellType()) for name in code.co_freevars)
        scope = _made.setdefault(module, {"__builtins__": builtins})
        _made[number] = types.FunctionType(code, scope, closure=closure)
    return _made[number]


def fill_function(f: types.FunctionType, state: tuple[dict[str, Any], ...]) -> None:
    attributes, scope, free = state
    for name, value in attributes.items():
        setattr(f, name, value)
    f.__globals__.update(scope)
    for name, cell in zip(f.__code__.co_freevars, f.__closure__ or ()):
        if name in free:
            cell.cell_contents = free[name]


def empty_class(number: int, name: str, bases: tuple[type, ...], metaclass: type, body: dict[str, Any]) -> Any:
    def write(namespace: dict[str, Any]) -> None:
        for key, value in body.items():  # one by one: an enumeration watches for its members
            namespace[key] = value

    if number not in _made:
        _made[number] = types.new_class(name, bases, {"metaclass": metaclass}, write)
        module = _made[number].__module__
        sys.modules.setdefault(module, types.ModuleType(module))  # dataclasses looks for it
    return _made[number]


def named_tuple(number: int, name: str, fields: tuple[str, ...], defaults: list[Any]) -> Any:
    return _made.setdefault(number, collections.namedtuple(name, fields, defaults=defaults, rename=True))


def fill_class(cls: type, state: tuple[dict[str, Any], dict[str, Any] | None, dict[str, dict[str, Any]]]) -> None:
    attributes, options, fields = state
    if cls in _filled:
        return
    _filled.add(cls)
    for name, value in attributes.items():
        setattr(cls, name, value)
        if hasattr(type(value), "__set_name__"):
            value.__set_name__(cls, name)
    if options is not None:  # a data class: its generated methods have no source, so they are generated again
        dataclasses = import_module("dataclasses")
        cls.__annotations__ = {name: dataclasses.InitVar if f.pop("init_only") else Any for name, f in fields.items()}
        for name, field in fields.items():
            setattr(cls, name, dataclasses.field(**field))
        dataclasses.dataclass(cls, **options)
    abc.update_abstractmethods(cls)


def module(name: str, parts: list[str]) -> types.ModuleType:
    for part in parts:
        import_module(part)
    return import_module(name)


def cached(f: Any, options: dict[str, Any], number: int) -> Any:
    return _made.setdefault(number, import_module("functools").lru_cache(**options)(f))


def seed_sequence(state: dict[str, Any]) -> Any:
    return import_module("numpy.random").SeedSequence(**state)


def bit_generator(state: dict[str, Any]) -> Any:
    bits = getattr(import_module("numpy.random"), state["bit_generator"])()
    bits.state = state
    return bits


def first(value: Any, _: object) -> Any:
    return value
