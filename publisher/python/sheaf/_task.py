"""Calls a function that travelled. This module runs in the sandbox."""

from __future__ import annotations

import os
import pickle
import sys
from collections.abc import Iterator
from importlib import import_module
from types import GeneratorType
from typing import Any

from . import _rebuild, _values

PICKLES = "sheaf-values.pickle"


def load(text: str) -> Any:
    """A value by its text. One without a literal is written <type at offset>, and is among the pickles."""
    if not text.startswith("<"):
        return _values.parse(text)
    with open("/in/" + PICKLES, "rb") as file:
        file.seek(int(text[:-1].rpartition(" ")[2]))
        return pickle.load(file)


def apply(function: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    return function(*args, **kwargs)


def run() -> Iterator[Any]:
    """Arguments are the function, then NAME=VALUE. Where the function yields, the task can be saved."""
    stdout, sys.stdout = sys.stdout, sys.stderr  # what the function prints is no part of its result
    try:
        function = load(sys.argv[1])
        result = function(**{name: load(text) for name, _, text in (arg.partition("=") for arg in sys.argv[2:])})
        if isinstance(result, GeneratorType):
            result = yield from result
            if result is None:
                sys.exit("the function returned no result: what it yields is only its progress, so end it with return")
        stdout.write(_values.dumps(result))
        stdout.flush()
    except SystemExit as error:
        sys.exit(error.code or "the function called sys.exit(), and returned no result")
    except Exception as error:  # noqa: BLE001 - it is the result
        report(error)
        sys.exit(1)


def report(error: Exception) -> None:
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
