"""Changes what a function's outer variables hold while it runs, so that it sees what it would see in numba.

It gets numba's built-in functions and random generators, and the contents that arrays had when numba would compile it.
"""

import dis
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from importlib import import_module
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

import numpy as np
from _numba_builtins import BUILTINS, REPLACED
from _numba_random import generator_class, method_for

Function = Callable[..., Any]

MAX_FROZEN = 10**6  # bytes; numba refers to a larger array instead of copying it


class Variable(NamedTuple):
    name: str
    read: Callable[[], Any]
    write: Callable[[Any], object]


entered: set[Function] = set()  # empty while the code that runs is not compiled
_compiled: dict[Function, "Surroundings"] = {}
_originals: list[tuple[Variable, Any]] = []
_copies: dict[tuple[int, Any], Any] = {}  # by the original's ID and stamp, so that a function and its callees share them


def _is_copied(value: Any) -> bool:
    return isinstance(value, np.ndarray) and value.nbytes <= MAX_FROZEN and value.flags.forc


def _stamp(value: Any) -> Any:
    """Describes a value that numba compiles into the code, and returns None for any other."""
    if _is_copied(value):
        return value.dtype, value.shape, value.tobytes()
    if isinstance(value, (np.ndarray, FunctionType)):
        return id(value)
    if isinstance(value, tuple):
        return tuple(map(_stamp, value))
    return repr(value) if isinstance(value, (int, float, complex, str, np.generic)) else None


def _frozen(value: Any) -> Any:
    """Returns the value itself, or a read-only copy if it has arrays that numba would copy."""
    if isinstance(value, tuple) and any(_frozen(item) is not item for item in value):
        return tuple.__new__(type(value), map(_frozen, value))
    if _is_copied(value):
        value = value.copy("K")
        value.flags.writeable = False
    return value


class Constant:
    """A variable whose value numba compiles into the code."""

    def __init__(self, variable: Variable) -> None:
        self.variable = variable
        self.original = variable.read()
        self.stamp = _stamp(self.original)
        self.frozen = _frozen(self.original)
        if self.frozen is not self.original:
            self.frozen = _copies.setdefault((id(self.original), self.stamp), self.frozen)

    def has_changed(self, compares_contents: bool) -> bool:
        value = self.variable.read()
        if value is not self.original and value is not self.frozen:
            return bool(_stamp(value) != self.stamp)
        return compares_contents and _stamp(self.original) != self.stamp


def _type_of(value: Any) -> Any:
    """Returns what numba would choose a compiled version by."""
    if isinstance(value, np.ndarray):
        return value.dtype, value.ndim, value.flags.c_contiguous, value.flags.f_contiguous, value.flags.writeable
    if isinstance(value, (tuple, list)):
        return type(value), *map(_type_of, value if isinstance(value, tuple) else value[:1])
    return value if isinstance(value, FunctionType) else type(value)


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    yield from dis.get_instructions(code)
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _instructions(inner)


def _in_scope(scope: dict[str, Any], name: str, prefix: str = "") -> Variable:
    return Variable(prefix + name, partial(scope.get, name), partial(scope.__setitem__, name))


def _variables(function: Function, names: set[str], attributes: set[str]) -> Iterator[Variable]:
    """Yields the variables of a function's closure, its named globals, and the attributes of modules among them."""
    pending = [_in_scope(function.__globals__, name) for name in sorted(names & function.__globals__.keys())]
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        pending.append(Variable(name, partial(getattr, cell, "cell_contents"), partial(setattr, cell, "cell_contents")))
    seen = set()
    for variable in pending:
        value = None
        with suppress(ValueError):  # the cell is empty
            value = variable.read()
            yield variable
        if isinstance(value, ModuleType) and value not in seen:
            seen.add(value)
            if value is np and "random" in attributes:
                import_module("numpy.random")
            used = sorted(attributes & vars(value).keys())
            pending += [_in_scope(vars(value), name, f"{variable.name}.") for name in used]


class Surroundings:
    """The outer variables of a function, as they were when numba would compile it. A final one is never compiled again."""

    def __init__(self, function: Function, is_final: bool = False) -> None:
        steps = list(_instructions(function.__code__))
        names = {step.argval for step in steps if step.opname == "LOAD_GLOBAL"}
        attributes = {step.argval for step in steps if step.opname in ("LOAD_ATTR", "LOAD_METHOD")}
        with suspended():
            variables = list(_variables(function, names, attributes))
            self.draws = [variable for variable in variables if generator_class(variable.read())]
            self.constants = [Constant(variable) for variable in variables if _stamp(variable.read()) is not None]
        self.copied = [constant for constant in self.constants if constant.frozen is not constant.original]
        self.builtins = _in_scope(function.__globals__, "__builtins__") if names & REPLACED.keys() else None
        self.compiled_for: set[Any] = set()
        self.name = function.__name__
        self.is_final = is_final
        found = {self.name, *BUILTINS, *(variable.name for variable in variables)}
        self.is_complete = found.issuperset((*names, *function.__code__.co_freevars))

    def check(self, args: tuple[Any, ...]) -> None:
        """Refuses a changed constant. Comparing arrays is slow, and matters only when numba would compile again."""
        version = (os.getpid(), _type_of(args)) if self.copied else None
        for constant in self.constants:
            if constant.has_changed(compares_contents=version not in self.compiled_for):
                raise RuntimeError(
                    f"{constant.variable.name} has changed since numba compiled {self.name}, "
                    "which might still use the old value. Pass it as an argument."
                )
        self.compiled_for.add(version)

    def bind(self) -> None:
        for constant in self.constants if self.is_final else self.copied:
            _bind(constant.variable, constant.frozen)
        for variable in self.draws:
            if method := method_for(variable.read()):
                _bind(variable, method)
        if self.builtins:  # comprehensions and inner functions look them up as they are created
            _bind(self.builtins, BUILTINS)


def _compile(function: Function, surroundings: Surroundings) -> None:
    """numba compiles a function's callees with it, whether or not a call reaches them."""
    _compiled[function] = surroundings
    for constant in surroundings.constants:
        if isinstance(constant.original, FunctionType) and (callee := vars(constant.original).get("_declared")):
            _precompile(callee)


def _precompile(function: Function, is_final: bool = False) -> None:
    """Takes a function's constants before its first call, unless cluster.map has yet to fill in its variables."""
    if function not in _compiled:
        surroundings = Surroundings(function, is_final)
        if surroundings.is_complete:
            _compile(function, surroundings)


def declare(function: Function, is_final: bool) -> Function:
    """Returns a copy of a function to pass to `enter`, because each decoration has its own constants."""
    copy = FunctionType(function.__code__, function.__globals__, function.__name__, closure=function.__closure__)
    if is_final:
        _precompile(copy, is_final)
    return copy


def _bind(variable: Variable, value: Any) -> None:
    _originals.append((variable, variable.read()))
    variable.write(value)


def enter(function: Function, args: tuple[Any, ...]) -> None:
    """Gives a function numba's variables until `leave` is called."""
    if function not in _compiled:
        _compile(function, Surroundings(function))
    surroundings = _compiled[function]
    if entered or not surroundings.is_final:  # a callee cannot get old values without hiding the new from its caller
        surroundings.check(args)
    surroundings.bind()
    entered.add(function)


def leave() -> None:
    while _originals:
        variable, original = _originals.pop()
        variable.write(original)
    entered.clear()


@contextmanager
def suspended(**_: object) -> Iterator[None]:
    running = list(entered)
    leave()
    try:
        yield
    finally:
        for function in running:
            _compiled[function].bind()
        entered.update(running)
