"""The package's exceptions."""

from __future__ import annotations

import contextlib
import copy
import errno
import json
import re
import sys
import warnings
from collections.abc import Mapping
from types import BuiltinFunctionType
from typing import Any

from . import _decoder
from ._statement import Statement


class Error(Exception):
    """The base of this package's exceptions, also raised for errors of the `sheaf` program."""

    __module__ = "sheaf"

    code: str = "failed"
    """The kind of error, such as "job_file" or "unavailable". Unlike the message, it never changes."""

    def __init__(self, *args: object, code: str | None = None) -> None:
        super().__init__(*args)
        self.code = code or self.code


class Unchecked(Error):
    """Your results have arrived, but nobody could check them."""

    __module__ = "sheaf"

    code = "unchecked"
    statement = Statement()
    results: Any = None
    """What the call would have returned."""

    def _carrying(self, results: Any) -> Unchecked:
        error = copy.copy(self)
        error.results = results
        return error


class CannotTravel(Error, TypeError):
    """Something that a function uses cannot be sent to other machines."""

    __module__ = "sheaf"


class TravelWarning(RuntimeWarning):
    """A call may give another result in a task than here, or is about to publish something that looks secret."""

    __module__ = "sheaf"


def _callers() -> list[str]:
    """Returns the module of each frame on the stack, up to the first one outside this package."""
    frames = [sys._getframe(1)]
    while frames[-1].f_back and frames[-1].f_globals.get("__package__") == __package__:
        frames.append(frames[-1].f_back)
    return [frame.f_globals.get("__name__", "") for frame in frames]


def called_by(*packages: str) -> bool:
    """Reports whether the present call into this package came directly from one of these packages or modules."""
    return any(f"{caller}.".startswith(f"{package}.") for caller in _callers() for package in packages)


def refusal(text: str) -> Error:
    """Returns CannotTravel, or a plain Error for scipy, which replaces any TypeError with a message of its own."""
    return Error(text) if called_by("scipy") else CannotTravel(text)


def warn(text: str, category: type[Warning] = RuntimeWarning) -> None:
    """Issues a warning that points at the user's line."""
    warnings.warn(text, category, stacklevel=len(_callers()))


class Stopped(Error):
    """A run, or a job that depends on another, cannot continue. The message gives the reason and any traceback."""

    __module__ = "sheaf"

    code = "chain_stopped"
    cause: str | None = None
    """Why the chain stopped, such as "round_failed" or "never_enough". None if the cluster does not report it."""


class TaskError(Error):
    """A task failed. If it raised an exception, this is an instance of that class too, with its attributes."""

    __module__ = "sheaf"

    code = "tasks_failed"
    parameters: dict[str, Any]
    exit: int | None
    traceback: str
    _text = ""

    def __bool__(self) -> bool:
        return True  # even if the task's class has a length of 0: Future takes a false exception for success

    def __str__(self) -> str:
        return self._text or Exception.__str__(self)

    def __repr__(self) -> str:
        return f"TaskError({str(self)!r})"


def task_error(
    what: str, parameters: dict[str, Any], exit: int | None, stderr: str, raised: str, classes: Mapping[str, type]
) -> TaskError:
    """Returns the error of a task. `raised` is from `_values.dumps_error`; scripts leave only their traceback."""
    text = f"{what}\n\n{stderr}".rstrip()
    last = re.findall(r"^  .*\n([\w.]+)(?::|$)", stderr, re.MULTILINE)[-1:]
    names, attributes = [name if "." in name else f"builtins.{name}" for name in last], {}
    with contextlib.suppress(Exception):  # a stranger's machine wrote it
        kinds, given = _decoder.loads(json.loads(raised), classes)
        attributes = {name: value for name, value in given.items() if type(name) is str}
        names = [kind for kind in kinds[:32] if type(kind) is str]

    error, own = TaskError(), False
    for name in names:  # from the exception's class to its bases
        with contextlib.suppress(Exception):  # a class may refuse subclasses
            error, own = _instance(classes.get(name) or _decoder.loaded_class(name), attributes), name in classes
            break
    vars(error).update(parameters=parameters, exit=exit, traceback=stderr)
    for name, value in {"args": (text,), **attributes}.items():
        reserved = name.startswith("_") or name in ("code", "parameters", "exit", "traceback")
        if (own or not reserved) and not name.startswith("__") and not callable(getattr(type(error), name, None)):
            with contextlib.suppress(Exception):  # read-only, or of the wrong type
                BaseException.__setattr__(error, name, value)
    sent = attributes.get("errno")  # by name, because the sandbox has other numbers
    for number, symbol in errno.errorcode.items():
        if isinstance(error, OSError) and isinstance(sent, str) and sent == symbol:
            error.errno, error.args = number, (number, *error.args[1:])
    vars(error)["_text"] = text
    return error


def _instance(cause: Any, attributes: Mapping[str, Any]) -> TaskError:
    """Returns a TaskError that is also an instance of `cause`, without running that class's constructor."""
    # StopIteration would end the caller's loop, and Python prints a SyntaxError from its attributes alone.
    unfit = (StopIteration, StopAsyncIteration, *(() if "msg" in attributes else (SyntaxError,)))
    if not issubclass(cause, Exception) or issubclass(cause, unfit) or hasattr(cause, "__del__"):
        raise TypeError(f"a task's error cannot be a {cause.__name__}")
    # Python assigns __traceback__, which a frozen data class would refuse.
    kind: Any = type("TaskError", (TaskError, cause), {"__module__": "sheaf", "__setattr__": BaseException.__setattr__})
    base = kind
    while not isinstance(vars(base).get("__new__"), BuiltinFunctionType):
        base = base.__base__
    error: TaskError = base.__new__(kind)
    return error
