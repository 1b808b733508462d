"""Gathers single calls into jobs, and gives each its Future."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from . import _stack, _task
from ._environment import Environment
from ._errors import Unchecked
from ._job import Job
from ._luggage import name_of
from ._table import Table

GATHER = 0.1  # seconds without another call, after which a job starts
GATHER_AT_MOST = 2.0


def calls_of(function: Callable[..., Any], environment: Environment | None, stack: _stack.Stack) -> Job:
    """An empty job in which each task is one call, of this function or another."""
    if not callable(function):
        raise TypeError(f"{function!r:.60} is not callable; for a script, use keywords: map(script, seed=range(9))")
    job = Job(_task.apply, ("function", "args", "kwargs"), environment, grid=False, stack=stack)
    job.name = name_of(function)
    return job


class Batches:
    """A job costs far more than a task, so calls in quick succession share one, if they need the same libraries."""

    def __init__(self, start: Callable[[Job], Table], at_once: int) -> None:
        self._start = start
        self._turn = threading.Semaphore(at_once)
        self._lock = threading.Lock()  # guards what follows
        self._open: dict[_stack.Stack, tuple[Job, list[Future[Any]]]] = {}
        self._last: tuple[object, _stack.Stack] = None, frozenset()  # the last call's function and libraries
        self._unfinished: set[Future[Any]] = set()
        self._copies: dict[_stack.Stack, collections.Counter[int]] = {}  # of random generators, in all batches

    def submit(
        self,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        environment: Environment | None,
        least: _stack.Stack,
    ) -> Future[Any]:
        future: Future[Any] = Future()

        def add(stack: _stack.Stack) -> None:
            job, futures = self._open.get(stack) or (calls_of(function, environment, stack), [])
            job.luggage.copies = self._copies.setdefault(stack, job.luggage.copies)
            job.add_calls(function, [args], kwargs)
            futures.append(future)
            self._unfinished.add(future)
            self._last = function if stack else None, stack
            if stack not in self._open:
                self._open[stack] = job, futures
                threading.Thread(target=self._run, args=(job, futures), daemon=True).start()

        with self._lock:
            _stack.smallest(add, self._last[1] if self._last[0] is function else least)
        return future

    def shutdown(self, wait: bool, cancel: bool) -> None:
        with self._lock:
            futures = list(self._unfinished)
        running = [future for future in futures if not (cancel and future.cancel())]
        if wait:
            concurrent.futures.wait(running)

    def _close(self, job: Job, futures: list[Future[Any]]) -> None:
        latest, count = time.monotonic() + GATHER_AT_MOST, len(futures)
        while True:
            time.sleep(GATHER)
            with self._lock:
                if len(futures) == count or time.monotonic() > latest:
                    del self._open[job.luggage.modules.stack]
                    return
                count = len(futures)

    def _run(self, job: Job, futures: list[Future[Any]]) -> None:
        with self._turn:
            self._close(job, futures)
            wanted = [future.set_running_or_notify_cancel() for future in futures]
            job.keep(wanted)
            if any(wanted):
                self._deliver(job, [future for future in futures if future.running()])
        with self._lock:
            self._unfinished.difference_update(futures)

    def _deliver(self, job: Job, futures: list[Future[Any]]) -> None:
        lost: Exception = concurrent.futures.CancelledError("the job was cancelled")
        try:
            for row in self._start(job):
                if row.ok:
                    futures[row.index].set_result(row.result())
                else:
                    futures[row.index].set_exception(row.exception())
        except Unchecked as error:
            lost = error._carrying(None)
            for row in error.results or ():
                futures[row.index].set_exception(error._carrying(row.result()) if row.ok else row.exception())
        except Exception as error:  # noqa: BLE001 - whoever waits for a future hears of it
            lost = error
        for future in futures:
            with contextlib.suppress(concurrent.futures.InvalidStateError):  # it has its result
                future.set_exception(lost)
