"""The package's exceptions."""

from __future__ import annotations

import builtins
import re
from typing import Any


class Error(Exception):
    """The base of this package's exceptions, also raised for errors of the `sheaf` program."""

    __module__ = "sheaf"

    code: str = "failed"
    """The kind of error, such as "job_file" or "unavailable". Unlike the message, it never changes."""

    def __init__(self, *args: object, code: str | None = None) -> None:
        super().__init__(*args)
        self.code = code or self.code


class CannotTravel(Error, TypeError):
    """Something that a function uses cannot be sent to other machines."""

    __module__ = "sheaf"


class Stopped(Error):
    """A run, or a job that depends on another, cannot continue. The message gives the reason and any traceback."""

    __module__ = "sheaf"

    code = "chain_stopped"
    cause: str | None = None
    """Why the chain stopped, such as "round_failed" or "never_enough". None if the cluster does not report it."""


class TaskError(Error):
    """A task failed. If it raised a built-in exception, such as ValueError, this is an instance of that, too."""

    __module__ = "sheaf"

    code = "tasks_failed"
    parameters: dict[str, Any]
    exit: int | None
    traceback: str

    def __str__(self) -> str:
        return str(self.args[0])  # KeyError's own would quote it


def task_error(what: str, parameters: dict[str, Any], exit: int | None, stderr: str) -> TaskError:
    kind: type = TaskError
    raised = re.findall(r"^  .*\n([\w.]+)(?::|$)", stderr, re.MULTILINE)
    cause = getattr(builtins, raised[-1], None) if raised else None
    # StopIteration would end the caller's loop, and the others need more than a message.
    unfit = (StopIteration, StopAsyncIteration, SyntaxError, UnicodeError, getattr(builtins, "ExceptionGroup", ()))
    if isinstance(cause, type) and issubclass(cause, Exception) and not issubclass(cause, unfit):
        kind = type("TaskError", (TaskError, cause), {"__module__": "sheaf"})
    error: TaskError = kind(f"{what}\n\n{stderr}".rstrip())
    error.parameters, error.exit, error.traceback = parameters, exit, stderr
    return error
