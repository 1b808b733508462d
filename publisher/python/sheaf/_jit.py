"""Rebuilds numba's functions, and lets the calls of a task share their machine code. This module runs in the sandbox."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import pickle
import signal
import sys
import zlib
from collections.abc import Iterable, Iterator
from importlib import import_module
from types import CodeType, FunctionType, ModuleType
from typing import Any

from . import _rebuild

WRAPPED = ("py_func", "_dispatcher", "gufunc_builder", "fget", "fset", "__func__")  # lead to a wrapper's function

_dispatchers: dict[int, Any] = {}  # by the sender's number
_classes: dict[type, Any] = {}


def dispatcher(number: int, f: Any, header: dict[str, Any], options: dict[str, Any], signatures: list[Any]) -> Any:
    """If `f` is recursive, it is still empty here, so its header comes separately and it is compiled later."""
    if number not in _dispatchers:
        for name, value in header.items():
            setattr(f, name, value)
        made = _dispatchers[number] = import_module("numba.core.registry").CPUDispatcher(f, **options)
        if signatures:
            _rebuild.pending.append(functools.partial(_compile_only, made, signatures))
    return _dispatchers[number]


def _compile_only(made: Any, signatures: list[Any]) -> None:
    for signature in signatures:
        made.compile(signature)
    made.disable_compile()


def ufunc(cls: Any, states: dict[str, Any]) -> Any:
    _rebuild.run_pending()  # the functions that it calls must have their signatures
    return cls._rebuild(**states)


def jitclass(cls: type, fields: list[tuple[str, Any]]) -> Any:
    if cls not in _classes:
        for name in ("__firstlineno__", "__static_attributes__") if sys.version_info >= (3, 13) else ():
            setattr(cls, name, None)  # numba expects what a class statement leaves
        _classes[cls] = import_module("numba.experimental").jitclass(cls, fields)
    return _classes[cls]


def hide_compilation() -> None:
    """Keeps the compiler from advancing a call's clocks and random bytes, since only some calls run it."""
    libc, cls = import_module("._libc", __package__), import_module("numba.core.dispatcher").Dispatcher
    original = cls.compile

    def compile(self: Any, sig: Any) -> Any:
        state = libc.saved()
        try:
            return original(self, sig)
        finally:
            libc.swap(state)

    cls.compile = compile


def adopt_openmp() -> None:
    """Lets a fork run parallel loops. numba would refuse, for fear of threads that a task never has when it forks."""
    if getattr(sys.modules.get("numba.np.ufunc.parallel"), "_threading_layer", None) == "omp":
        launch = ctypes.CFUNCTYPE(None, ctypes.c_int)(sys.modules["numba.np.ufunc.omppool"].launch_threads)
        launch(1)  # the second launch only records the process's ID


class Shared:
    """The jitted functions that a task has loaded for all of its calls.

    numba freezes global variables into machine code. So the task keeps its code out of numba's dispatch tables, and
    hands it to a call at the moment when that call would have compiled it, if the variables are unchanged then.
    """

    def __init__(self) -> None:
        self._functions = {number: made for number, made in _dispatchers.items() if made._can_compile}
        self._constants = list(_constants(self._functions.values()))  # kept, so that their IDs are not reused
        self._stamps = list(map(_stamp, self._constants))
        self._tried: set[tuple[int, str]] = set()
        self._withheld: dict[Any, Any] = {}  # compiled code, by its entry point
        self._task, self._changed = os.getpid(), False
        for made in self._functions.values():
            made.compile = functools.partial(self._hand_over, made)

    def new_signatures(self) -> list[tuple[int, str, bytes]]:
        """Returns what a call has compiled, if later calls can share it."""
        self._check()
        found = []
        for number, made in () if self._changed else self._functions.items():
            for signature in made.signatures:
                if (number, str(signature)) not in self._tried:
                    with contextlib.suppress(Exception):  # such as the type of a jitclass
                        found.append((number, str(signature), pickle.dumps(signature)))
        return found

    def compile(self, signatures: list[tuple[int, str, bytes]]) -> None:
        for number, text, signature in signatures:
            self._tried.add((number, text))
            with contextlib.suppress(Exception):  # each call then compiles for itself
                self._functions[number].compile(pickle.loads(signature))
        for made in self._functions.values():
            self._withheld.update({code.entry_point: code for code in made.overloads.values()})
            made._clear()

    def _hand_over(self, made: Any, sig: Any) -> Any:
        self._check()
        entry = type(made).compile(made, sig)
        if entry in self._withheld:
            made.add_overload(self._withheld.pop(entry))
        return entry

    def _check(self) -> None:
        self._changed |= list(map(_stamp, _constants(self._functions.values()))) != self._stamps
        if self._changed and self._tried:
            os.write(2, b"calls cannot share a task: one has changed a global variable of a jitted function\n")
            os.kill(self._task, signal.SIGABRT)  # this may be a worker of a pool, which would just be replaced
            os._exit(1)


def _constants(functions: Iterable[Any]) -> Iterator[Any]:
    """Yields the values that compiling these functions could freeze, including those of the functions that they call."""
    queue: list[tuple[Any, tuple[str, ...]]] = [(made, ()) for made in functions]  # with the names that the reader uses
    seen = set()
    for value, names in queue:
        yield value
        if (id(value), names) in seen:
            continue
        seen.add((id(value), names))
        if isinstance(value, FunctionType):
            names = tuple(_names(value.__code__))
        queue += [(part, names) for part in _parts(value, names)]


def _parts(value: Any, names: tuple[str, ...]) -> Iterable[Any]:
    if isinstance(value, FunctionType) and not _is_builtin(value.__module__):
        return [*map(value.__globals__.get, names), *(cell.cell_contents for cell in value.__closure__ or ())]
    if isinstance(value, ModuleType) and not _is_builtin(value.__name__):
        return map(vars(value).get, names)
    if type(value).__name__ == "JitClassType":
        return [*vars(value.__base__).values()]
    if isinstance(value, (property, staticmethod)) or type(value).__module__.startswith("numba."):
        return [getattr(value, name, None) for name in WRAPPED]
    return value if isinstance(value, tuple) else ()


def _is_builtin(module: str | None) -> bool:
    """Reports whether numba has its own implementation of a module, whose variables change as its parts are imported."""
    return str(module).partition(".")[0] in ("numba", "numpy")


def _names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        yield from _names(inner) if isinstance(inner, CodeType) else ()


def _stamp(value: Any) -> tuple[int, int]:
    return id(value), zlib.crc32(value.tobytes()) if isinstance(value, sys.modules["numpy"].ndarray) else 0
