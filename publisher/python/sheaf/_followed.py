"""What tables and rounds share: a job that is followed in the background, and can be waited for."""

from __future__ import annotations

import abc
import concurrent.futures
import copy
import functools
import os
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._errors import Error, Stopped, Unchecked
from ._job import Job
from ._program import SAMPLE_OFF, Command, call
from ._progress import DRAW_EVERY, Progress
from ._row import printable
from ._statement import Statement
from ._stop import explained

if TYPE_CHECKING:
    from typing import Self

Method = TypeVar("Method", bound=Callable[..., Any])

ENDINGS = ("tasks_failed", "cancelled", "chain_stopped")  # errors that only repeat how a job has ended


def delivers(method: Method) -> Method:
    """Lets an Unchecked exception carry what the method returns if no check is asked for."""

    @functools.wraps(method)
    def deliver(self: Followed, *args: Any, **kwargs: Any) -> Any:
        try:
            return method(self, *args, **kwargs)
        except Unchecked as error:
            error.results = method(self._without_check(), *args, **kwargs)
            raise

    return cast(Method, deliver)


@dataclass(frozen=True)
class Plot:
    """An SVG image that notebooks display inline."""

    svg: str = field(repr=False)

    def _repr_svg_(self) -> str:
        return self.svg


class Followed(abc.ABC):
    """A job, as a command tells of it line by line."""

    id: str
    """The ID to pass to `Cluster.job`. For a local job, this is its results directory."""
    name: str
    state: str
    """One of "running", "done", "cancelled" and "stopped" (it has wrong results, or cannot use those it depends on)."""
    statement = Statement()
    """What is known about the results. It is "pending" until the job has ended and its check is finished."""

    def __init__(
        self, id: str, name: str, command: Sequence[str], server: Sequence[str], job: Job | None, quiet: bool
    ) -> None:
        self.id, self.name, self.state = id, printable(name), "running"
        self._server, self._job = server, job
        self._provisional = bool(server) and SAMPLE_OFF not in server  # whether results must wait for a check
        self._progress = None if quiet else Progress()
        self._retrying = threading.Lock()  # guards the next two
        self._retried: list[str] = []  # the latest jobs that repeat lost calls
        self._cancelling = False
        self._changed = threading.Condition()  # guards what follows, and the rows or rounds
        self._ended = False
        self._error: Error | None = None
        self._command = Command(*command, *server, before_note=self._progress.note if self._progress else None)
        threading.Thread(target=self._follow, daemon=True).start()

    @abc.abstractmethod
    def _read(self, line: dict[str, Any]) -> None:
        """Takes a line that the command printed."""

    @abc.abstractmethod
    def _standing(self) -> tuple[str, int, int]:
        """How far the job is: in words, and as so many of so many."""

    @property
    def _classes(self) -> dict[str, type]:
        return self._job.luggage.classes if self._job else {}

    def _lines(self) -> Iterator[dict[str, Any]]:
        return iter(self._command)

    def _follow(self) -> None:
        line: dict[str, Any] = {}
        try:
            for line in self._lines():
                self._read(line)
        except Exception as error:  # noqa: BLE001 - it is raised where somebody waits
            code = getattr(error, "code", None)
            if code == "check_failed":
                self._error, self.state = Error(str(error), code=code), "stopped"
            elif isinstance(error, Unchecked):
                self._error = None if self.state == "stopped" else error
            elif self.state == "running" or self._server and code not in ENDINGS:  # the check may be unfinished
                again = f'\nThe job may still be running. Reattach with: cluster.job("{self.id}")'
                self._error = Error(f"{error}{again if self._server else ''}", code=code)
        try:
            if self.state == "stopped" and not self._error:
                self._error = explained(self.id, self._server, line)
        except Exception as error:  # noqa: BLE001 - the same
            self._error = Stopped(f"{self.name} has stopped, and the reason cannot be read: {error}")
        finally:
            self.statement = self._command.statement
            self._command.announce(always=self._progress is not None)
            with self._changed:
                self._ended = True
                self._changed.notify_all()

    def _without_check(self) -> Self:
        """Returns a copy that behaves as with sample="off"."""
        other = copy.copy(self)
        other._error, other._provisional = None, False
        other._server = self._server and [*self._server, SAMPLE_OFF]
        return other

    def _wait_for(self, ready: Callable[[], bool], deadline: float | None = None) -> None:
        """Shows progress until something is ready, or the job has ended."""
        try:
            while True:
                left = DRAW_EVERY if deadline is None else deadline - time.monotonic()
                with self._changed:
                    over = self._changed.wait_for(lambda: self._ended or ready(), min(left, DRAW_EVERY))
                if self._progress:
                    (self._progress.end if self._ended else self._progress.show)(*self._standing())
                if over:
                    break
                if left <= 0:
                    raise concurrent.futures.TimeoutError(self._standing()[0])
        except KeyboardInterrupt:
            if self._server:
                print(f'\nThe job continues on the cluster. Reattach with: cluster.job("{self.id}")', file=sys.stderr)
            raise
        finally:
            if self._progress:
                self._progress.clear()
        if self._error and not ready():
            if isinstance(self._error, Unchecked):
                raise self._error._carrying(self._without_check())
            raise copy.copy(self._error)  # each waiter gets its own traceback

    def done(self) -> bool:
        """Returns True if no more results will arrive."""
        return self._ended

    def wait(self, timeout: float | None = None) -> Self:
        """Waits until the job has ended and is checked, and returns it. After `timeout` seconds, raises TimeoutError."""
        self._wait_for(lambda: False, None if timeout is None else time.monotonic() + timeout)
        return self

    def cancel(self) -> None:
        """Cancels the job. Results received so far are kept, and reading them waits for their check."""
        if self._server:
            with self._retrying:
                self._cancelling = True
            for id in self._retried or [self.id]:
                if not call("job", "cancel", id, *self._server)["had_ended"]:
                    self.state = "cancelled"
            return
        if self.state == "running":
            self.state = "cancelled"
            self._command.stop()
        self.wait()

    def _plot(self, choices: Mapping[str, str], path: str | os.PathLike[str] | None) -> Plot:
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "plot.svg")
            choice = ",".join(f"{key}={value}" for key, value in {**choices, "out": file}.items() if value)
            waiver = [] if self.statement.checked else [SAMPLE_OFF]  # the caller has waited for any check that is due
            call("job", "table", self.id, "--plot", choice, *self._server, *waiver)
            plot = Plot(file.read_text(encoding="utf-8"))
        if path is not None:
            Path(path).write_text(plot.svg, encoding="utf-8")
        return plot
