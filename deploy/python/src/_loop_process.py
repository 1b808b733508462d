"""multiprocessing.Process for one core: a process runs from start to finish when another first waits for it."""

import atexit
import itertools
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any, NoReturn

from _loop_memory import Memory

# Polling counts as endless after this many polls without progress. A poll that follows a sleep counts a thousand times.
MAX_POLLS = 5_000_000

# These may come from the sandbox's limits. The script does not expect them, so they must not stay in a worker.
SANDBOX_ERRORS = (ImportError, MemoryError, RecursionError)


def fail(fact: str) -> NoReturn:
    """Ends the task. An exception could get lost in a result that nobody reads."""
    frames = [frame for frame in traceback.extract_stack() if not frame.filename.startswith("<frozen ")]
    sys.stderr.writelines(traceback.format_list(frames))
    print(
        f"RuntimeError: {fact}, because a task runs its workers one after another. "
        "Pass arguments and return results instead, as with Pool.map.",
        file=sys.stderr,
        flush=True,
    )
    sys.stdout.flush()
    os._exit(1)


def check_shared(memory: Memory | None) -> None:
    """Ends the task if a worker and its parent may have seen each other's changes."""
    if memory and (name := memory.changed()):
        fail(f"{name} changed while a worker had it, and is too large to keep separate")


class Scheduler:
    def __init__(self) -> None:
        self.started: dict[Process, Memory] = {}  # these have not run yet
        self.running: list[Process] = []
        self.numbers = itertools.count()
        self.method: str | None = None
        self.locks_held = 0
        self.polls = 0
        self.polled_at = 0.0

    @contextmanager
    def switched(self, process: "Process", memory: Memory | None) -> Iterator[None]:
        self.polls = 0
        self.running.append(process)
        try:
            with memory.entered() if memory else nullcontext():
                yield
        finally:
            self.running.pop()
            if memory and memory.runs.bit_count() == 1:  # checksums are too slow for every run
                check_shared(memory)

    def run(self, process: "Process") -> None:
        if process not in self.started:
            return
        with self.switched(process, self.started.pop(process)):
            try:
                process.run()
                code = 0
            except SystemExit as error:
                code = error.code if isinstance(error.code, int) else int(error.code is not None)
                if isinstance(error.code, str):
                    print(error.code, file=sys.stderr)
            except SANDBOX_ERRORS:
                raise
            except Exception:  # noqa: BLE001 - it ends only this process
                print(f"Process {process.name}:", traceback.format_exc(), sep="\n", end="", file=sys.stderr)
                code = 1
        process._exitcode = code

    def poll(self) -> None:
        """Precedes each look at shared state. It lets started processes run, and ends a task that polls forever."""
        while self.started and not self.running and not self.locks_held:
            self.run(next(iter(self.started)))
        now = time.monotonic()
        self.polls += 1000 if now - self.polled_at >= 0.001 else 1
        self.polled_at = now
        if self.polls > MAX_POLLS:
            fail("this loop is waiting for a change that cannot happen")

    def wait(self, ready: Callable[[], object], timeout: float | None) -> bool:
        """Runs started processes until a condition holds, and reports whether it does."""
        while not ready() and self.started and not (timeout == 0 and self.running):
            self.run(next(iter(self.started)))
        if ready():
            return True
        if timeout is None:
            fail("this call would wait forever")
        time.sleep(max(timeout, 0))
        self.poll()
        return False

    def finish(self) -> None:
        """Runs the processes that the script never waited for."""
        try:
            while waiting := [process for process in self.started if not process.daemon]:
                self.run(waiting[0])
        except Exception:  # noqa: BLE001 - atexit would ignore it
            traceback.print_exc()
            os._exit(1)


scheduler = Scheduler()
atexit.register(scheduler.finish)


class Process:
    _method: str | None = None

    def __init__(
        self,
        group: None = None,
        target: Callable[..., object] | None = None,
        name: str | None = None,
        args: Iterable[Any] = (),
        kwargs: dict[str, Any] | None = None,
        *,
        daemon: bool | None = None,
    ) -> None:
        self._number = next(scheduler.numbers)
        self._identity = (self._number,) if self._number else ()
        self._target, self._args, self._kwargs = target, tuple(args), dict(kwargs or {})
        self._exitcode: int | None = None
        self.name = name or f"{type(self).__name__}-{self._number}"
        self.daemon = bool(daemon)
        self._begun, self._pid_offset = False, self._number

    @property
    def pid(self) -> int | None:
        return _task_pid() + self._pid_offset if self._begun else None  # each call of a packed task has its own

    ident = pid

    def _begin(self) -> "Process":
        assert self.pid is None, "cannot start a process twice"
        self._begun = True
        return self

    def run(self) -> None:
        if self._target:
            self._target(*self._args, **self._kwargs)

    def start(self) -> None:
        self._begin()
        memory = Memory(self._method or scheduler.method or "fork")
        memory.include([self, self._target, *self._args, *self._kwargs.values()])
        scheduler.started[self] = memory

    def join(self, timeout: float | None = None) -> None:
        assert self.pid is not None, "can only join a started process"
        scheduler.run(self)
        scheduler.wait(lambda: self._exitcode is not None, timeout)

    @property
    def exitcode(self) -> int | None:
        scheduler.run(self)
        return self._exitcode

    def is_alive(self) -> bool:
        return self.pid is not None and self.exitcode is None

    def terminate(self) -> None:
        if self._exitcode is None:
            fail("a process cannot be stopped partway")

    kill = terminate

    def close(self) -> None:
        scheduler.run(self)


def current_process() -> Process:
    return next((process for process in reversed(scheduler.running) if process._method != "thread"), _main)


def parent_process() -> Process | None:
    return None if current_process() is _main else _main


def active_children() -> list[Process]:
    scheduler.poll()
    return [] if scheduler.running else list(scheduler.started)


_task_pid = os.getpid
_main = Process(name="MainProcess")._begin()
# Workers often seed their generators, or name their files, with their process ID.
vars(os)["getpid"] = lambda: current_process().pid
