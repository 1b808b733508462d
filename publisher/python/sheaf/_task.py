"""Calls a function that travelled. This module runs in the sandbox."""

from __future__ import annotations

import json
import os
import pickle
import sys
from collections.abc import Callable, Iterator, Mapping
from importlib import import_module
from types import GeneratorType
from typing import Any

from . import _rebuild, _values

INPUTS = "/in/"
PICKLES = "sheaf-values.pickle"
RESULTS = "/in/results/"
STATE = "out/state"  # of a round's result
MAX_REPORT = 256  # bytes of the line that the cluster takes for a point on the curve

_reported: dict[str, Any] = {}
_enough = False
_unpicklers: dict[int, pickle.Unpickler] = {}  # by the offset of their pickle
_memos: dict[int, dict[int, Any]] = {}


def report(**numbers: float) -> None:
    """In the `combine` of `Cluster.rounds`: puts numbers on the curve, as in report(loss=0.1). Elsewhere it has no effect."""
    for name, value in numbers.items():
        if name == "round" or not isinstance(_values.plain(value), (int, float)):
            raise TypeError(f"report() takes numbers under names other than round, not {name}={value!r:.40}")
        _reported[name] = _values.plain(value)


def enough() -> None:
    """In the `combine` of `Cluster.rounds`: makes this round the last. Elsewhere it has no effect."""
    global _enough
    _enough = True


def load(text: str, classes: Mapping[str, type]) -> Any:
    """A value by its text. One without a literal is written <type at offset>, and is among the pickles.

    A path is a file with one result, or the folder of a job's results.
    """
    if text.startswith(INPUTS):
        return _results(text, classes) if text.endswith("/") else _result(text, classes)
    if not text.startswith("<"):
        return _values.parse(text)
    return _unpickle(int(text[:-1].rpartition(" ")[2]))


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, place: tuple[int, int]) -> Any:
        """Returns an object that a parameter shares with the function."""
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
        return unpickler.load()


def _parameters(texts: Mapping[str, str], options: Mapping[str, str], classes: Mapping[str, type]) -> dict[str, Any]:
    values = {name: load(text, classes) for name, text in texts.items()}
    for name, value in values.items():
        if f"dtype-{name}" in options:
            values[name] = import_module("numpy").dtype(options[f"dtype-{name}"]).type(value)
    return values


def apply(function: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    return function(*args, **kwargs)


def _result(path: str, classes: Mapping[str, type]) -> Any:
    with open(path, encoding="utf-8", errors="replace") as file:
        printed = file.read()
    if _values.HEADER not in printed:
        sys.exit(f"{path} is not what a Python function returned; pass that job's results() instead of the job")
    return _values.loads(printed, classes)


def _results(folder: str, classes: Mapping[str, type]) -> list[Any]:
    tasks = [f"{name}/" for name in sorted(os.listdir(folder)) if len(name) == 10 and name.isdigit()]
    return [_result(f"{folder}{task}stdout", classes) for task in tasks or [""]]


def _state(start: str, classes: Mapping[str, type]) -> Any:
    previous = f"{RESULTS}previous/{STATE}"
    return load(previous if os.path.exists(previous) else start, classes)


def run() -> Iterator[Any]:
    """A task. In rounds, its function gets the state first."""

    def leading(options: dict[str, str], classes: Mapping[str, type]) -> list[Any]:
        return [_state(options["start"], classes)] if "start" in options else []

    return _call(leading, lambda result: _values.dumps(result, _rebuild.classes), describe_errors=True)


def combine() -> Iterator[Any]:
    """The reduction of a round. It leaves the next state in a file, and prints the point on the curve."""

    def leading(options: dict[str, str], classes: Mapping[str, type]) -> list[Any]:
        if sum(name.isdigit() for name in os.listdir("/in")) < int(options["tasks"]):
            sys.exit("tasks of this round failed")
        return [_state(options["start"], classes), _results(INPUTS, classes)]

    def finish(state: Any) -> str:
        point = json.dumps(_reported, separators=(",", ":"))
        if state is None:
            sys.exit("combine returned nothing; have it return the next state")
        if len(point) > MAX_REPORT:
            sys.exit(f"report() got {len(point)} bytes, and a round has room for {MAX_REPORT}; report fewer numbers")
        with open("/" + STATE, "w", encoding="utf-8") as file:
            file.write(_values.dumps(state, _rebuild.classes))
        if _enough:
            open("/out/enough", "w").close()
        return point + "\n"

    return _call(leading, finish, describe_errors=False)  # what it prints is the curve


def _call(
    leading: Callable[[dict[str, str], Mapping[str, type]], list[Any]],
    finish: Callable[[Any], str],
    describe_errors: bool,
) -> Iterator[Any]:
    """Arguments are the function, then NAME=VALUE and --OPTION=VALUE. Where the function yields, the task can be saved."""
    stdout, sys.stdout = sys.stdout, sys.stderr  # what the function prints is no part of its result
    try:
        function = load(sys.argv[1], {})
        texts = dict(arg.split("=", 1) for arg in sys.argv[2:])
        options = {name[2:]: texts.pop(name) for name in list(texts) if name.startswith("--")}
        classes = load(options.get("classes", "{}"), {})
        result = function(*leading(options, classes), **_parameters(texts, options, classes))
        if isinstance(result, GeneratorType):
            result = yield from result
            if result is None:
                sys.exit("the function returned no result: what it yields is only its progress, so end it with return")
        stdout.write(finish(result))
        stdout.flush()
    except SystemExit as error:
        sys.exit(error.code or "the function called sys.exit(), and returned no result")
    except Exception as error:  # noqa: BLE001 - it is the result
        _print_traceback(error)
        if describe_errors:
            with import_module("contextlib").suppress(Exception):  # the traceback names the class, too
                stdout.write(_values.dumps_error(error, _rebuild.classes))
                stdout.flush()
        sys.exit(1)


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
