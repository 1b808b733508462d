"""Calls a function that travelled. This module runs in the sandbox."""

from __future__ import annotations

import os
import pickle
import re
import sys
from collections.abc import Container, Generator, Mapping
from importlib import import_module
from types import GeneratorType
from typing import Any

from . import _rebuild, _values

INPUTS = "/in/"
PICKLES = "sheaf-values.pickle"
RESULTS = "/in/results/"
STATE = "out/state"  # of a round's result
FUNCTION = "="  # its name among the parameters, which cannot have that name
END_OF_CALL = r"\n# call \d+: exit 0\n"  # in the output of a packed task
MAX_EXIT = 63

_unpicklers: dict[int, pickle.Unpickler] = {}  # by the offset of their pickle
_memos: dict[int, dict[int, Any]] = {}


def load(text: str, classes: Mapping[str, type]) -> Any:
    """A value by its text. One without a literal is written <type at offset>, and is among the pickles.

    A path is a file with one result, or the folder of a job's results.
    """
    if not text.startswith(("<", INPUTS)):
        return _values.parse(text)
    if text.startswith(INPUTS):
        return load_results(text, classes) if text.endswith("/") else _loads(_read(text), classes)
    return _unpickle(int(text[:-1].rpartition(" ")[2]))


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, place: Any) -> Any:
        """Returns an object that a parameter shares with the function, or a set that was rebuilt in its order."""
        if type(place) is not tuple:
            return place
        offset, index = place
        if offset not in _unpicklers:
            _unpickle(offset)
        if offset not in _memos:
            _memos[offset] = _unpicklers[offset].memo.copy()
        return _memos[offset][index]


def _unpickle(offset: int) -> Any:
    with open(INPUTS + PICKLES, "rb") as file:
        file.seek(offset)
        unpickler = _Unpickler(file)
        _unpicklers.setdefault(offset, unpickler)
        value = unpickler.load()
    _rebuild.run_pending()
    return value


def _read(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        printed = file.read()
    if _values.HEADER not in printed:
        sys.exit(f"{path} is not what a Python function returned; pass that job's results() instead of the job")
    return printed


def _loads(printed: str, classes: Mapping[str, type]) -> Any:
    return import_module("._decoder", __package__).loads(printed, classes)  # few tasks need this module


def load_results(folder: str, classes: Mapping[str, type]) -> list[Any]:
    tasks = [f"{name}/" for name in sorted(os.listdir(folder)) if len(name) == 10 and name.isdigit()]
    calls = (text for task in tasks or [""] for text in re.split(END_OF_CALL, _read(f"{folder}{task}stdout")))
    return [_loads(printed, classes) for printed in calls if printed]


class Call:
    """The call in a task's arguments: the function, then NAME=VALUE and --OPTION=VALUE."""

    def __init__(self, ambient: type | None = None) -> None:
        self.stdout, sys.stdout = sys.stdout, sys.stderr  # what the function prints is no part of its result
        self._texts = {FUNCTION: sys.argv[1], **dict(arg.split("=", 1) for arg in sys.argv[2:])}
        self.options = {name[2:]: self._texts.pop(name) for name in list(self._texts) if name.startswith("--")}
        del sys.argv[1:]
        self._shared: dict[str, Any] = {}
        self._classes: Mapping[str, type] = {}
        self._failure: BaseException | None = None  # of preload
        self.draws = True  # whether the function may use random numbers or the clock
        self._ambient: Any = None
        if "seed" in self.options and ambient:
            self._ambient = ambient(self.options["seed"], self.options["libraries"].split(","))
        self._open = {text[1:-1]: name for name, text in self._texts.items() if text.startswith("{")}

    def fill(self, row: Mapping[str, str], number: int) -> None:
        """Replaces the placeholders in the arguments of a packed task."""
        for column, name in self._open.items():
            self._texts[name] = row[column]
        if "row" in self.options:
            self.options["row"] = str(number)

    def preload(self, shared: Mapping[str, str]) -> list[Any]:
        """Loads what all calls of a packed task share, and returns it."""
        for column, text in shared.items():
            self._texts[self._open.pop(column)] = text
        try:
            self._shared = self._load(without=self._open.values())
        except (Exception, SystemExit) as error:  # noqa: BLE001 - it is the result of every call
            self._failure = error
        if self._ambient and self._ambient.unshareable:
            sys.exit(f"calls cannot share a task: importing {self._ambient.unshareable[0]} uses chance or the clock")
        return [*self._shared.values(), self._failure]

    def imported(self) -> list[str]:
        return self._ambient.imported if self._ambient else []

    def _load(self, without: Container[str]) -> dict[str, Any]:
        values = {}
        for name, text in self._texts.items():
            if name not in without:
                values[name] = load(text, self._classes)
                if f"dtype-{name}" in self.options:
                    values[name] = import_module("numpy").dtype(self.options[f"dtype-{name}"]).type(values[name])
                if name == FUNCTION and "classes" in self.options:
                    self._classes = load(self.options["classes"], {})
        return values

    def _leading(self) -> list[Any]:
        """Returns the positional arguments. In rounds, the function gets the state first."""
        if "start" not in self.options:
            return []
        previous = f"{RESULTS}previous/{STATE}"
        return [load(previous if os.path.exists(previous) else self.options["start"], self._classes)]

    def _returned(self, result: Any) -> str:
        return _values.dumps(result, _rebuild.classes)

    def _raised(self, error: BaseException) -> str:
        return _values.dumps_error(error, _rebuild.classes)

    def make(self) -> Generator[Any, None, int]:
        """Calls the function, prints the outcome and returns the exit code. At each yield, the task can be saved."""
        try:
            if self._failure is not None:
                raise self._failure
            if self._ambient and self.draws:
                # With reuse there is no row, because a result must not depend on its position.
                texts = [text for name, text in sorted(self._texts.items()) if name != FUNCTION]
                self._ambient.before_loading("\t".join([self.options.get("row", ""), *texts]))
            values = {**self._texts, **self._shared, **self._load(without=self._shared)}  # in their given order
            if self._ambient and self.draws:
                self._ambient.before_calling()
            if "warnings" in sys.modules:  # a call must repeat the warnings that the task's earlier calls have shown
                sys.modules["warnings"]._filters_mutated()
            result = values.pop(FUNCTION)(*self._leading(), **values)
            if isinstance(result, GeneratorType):
                result = yield from result
                if result is None:
                    sys.exit("the function returned no result: it yields only its progress, so end it with return")
            self.stdout.write(self._returned(result))
        except SystemExit as error:
            if error.code and isinstance(error.code, int):
                return error.code if 0 < error.code < MAX_EXIT else MAX_EXIT
            print(error.code or "the function called sys.exit(), and returned no result", file=sys.stderr)
            return 1
        except Exception as error:  # noqa: BLE001 - it is the result
            if "on-error" in self.options:
                print("Note:", self.options["on-error"], file=sys.stderr)
            _print_traceback(error)
            with import_module("contextlib").suppress(Exception):  # the traceback names the class, too
                self.stdout.write(self._raised(error))
            return 1
        return 0

    def finish(self) -> int:
        """Makes the call without pausing, for native tasks, which cannot be saved. Returns the exit code."""
        steps = self.make()
        while True:
            try:
                next(steps)
            except StopIteration as end:
                self.stdout.flush()
                return int(end.value)


def _print_traceback(error: Exception) -> None:
    """Prints a traceback with the lines that the user wrote, and without this package's."""
    cache = import_module("linecache").cache
    for source in sorted(_rebuild.sources, key=lambda s: len(s.text)):  # a function's lines over its lambdas'
        lines = cache.setdefault(source.file, (0, None, [], source.file))[2]
        own = [line + "\n" for line in source.text.split("\n")]
        lines += ["\n"] * (source.line - len(lines))
        lines[source.line - 1 : source.line - 1 + len(own)] = own
    told = import_module("traceback").TracebackException.from_exception(error)
    here = os.path.dirname(__file__)
    told.stack[:] = [frame for frame in told.stack if os.path.dirname(frame.filename) != here] or told.stack[-1:]
    sys.stderr.writelines(told.format())
