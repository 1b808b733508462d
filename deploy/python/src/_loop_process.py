"""multiprocessing.Process for one core: a process runs from start to finish when another first waits for it."""

import atexit
import contextvars
import itertools
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from typing import Any, NoReturn
from weakref import WeakKeyDictionary

from _loop_copy import checksum
from _loop_memory import Memory

# Polling counts as endless after this many polls without progress. A poll that follows a sleep counts a thousand times.
MAX_POLLS = 5_000_000
MAX_CHUNKS = 10_000  # of an imap, in one wait with a timeout; its input may be endless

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
    if memory is None or memory not in scheduler.unchecked:
        return
    del scheduler.unchecked[memory]
    for large in memory.large.values():
        if large.checksum is None:
            fail(f"{large.name} is too large and too deeply nested to share with a worker")
        if large.checksum != checksum(large.value):
            fail(f"{large.name} changed while a worker had it, and is too large to keep separate")


def _new_context(method: str) -> contextvars.Context:
    """Returns a worker's context variables, which hold the settings of numpy and decimal."""
    if method in ("thread", "loky"):
        return contextvars.Context()
    context = contextvars.copy_context()
    if decimal := sys.modules.get("decimal"):
        context.run(decimal.setcontext, decimal.getcontext().copy())
    return context


Call = tuple["Process", int]  # the calls of a pool are numbered, because natively they may run at the same time


class Scheduler:
    def __init__(self) -> None:
        self.started: dict[Process, Memory] = {}  # these have not run yet
        self.running: list[Process] = []
        self.unchecked: dict[Memory, None] = {}  # these have run since their large values were checked
        self.lazy: dict[Callable[[], object], None] = {}  # each runs one more chunk of an imap
        self.timeouts: WeakKeyDictionary[object, set[Call]] = WeakKeyDictionary()  # who gave up waiting for what
        self.holders: WeakKeyDictionary[object, set[Process]] = WeakKeyDictionary()  # who has each end of a pipe open
        self.numbers = itertools.count()
        self.method: str | None = None
        self.locks_held = 0
        self.polls = 0
        self.polled_at = 0.0

    def call_in(self, process: "Process", memory: Memory | None, function: Callable[[], Any]) -> Any:
        """Calls a function as another process or thread."""
        self.polls = 0
        context = contextvars.copy_context() if process in self.running else process._context_variables
        process._calls += 1
        self.running.append(process)
        try:
            with memory.entered() if memory else nullcontext():
                return context.run(function)
        finally:
            self.running.pop()
            if memory and memory.large:
                self.unchecked[memory] = None
                if memory.runs.bit_count() == 1:  # checksums are too slow for every run
                    check_shared(memory)

    def run(self, process: "Process") -> None:
        if process in self.started:
            process._exitcode = self.call_in(process, self.started.pop(process), process._run_to_exit)
            process._args = ()  # they may include a pipe, which `holders` would otherwise keep alive

    def poll(self) -> None:
        """Precedes each look at shared state. It lets started processes run, and ends a task that polls forever."""
        while self.started and not self.running and not self.locks_held:
            self.run(next(iter(self.started)))
        now = time.monotonic()
        self.polls += 1000 if now - self.polled_at >= 0.001 else 1
        self.polled_at = now
        if self.polls > MAX_POLLS:
            fail("this loop is waiting for a change that cannot happen")

    def wait(self, ready: Callable[[], object], timeout: float | None, subject: object = None) -> bool:
        """Runs other work until a condition holds, and reports whether it does.

        A worker's timeout is provisional, since its parent cannot run meanwhile: see `change`.
        """
        chunks = 0
        while not ready():
            if self.started and not (timeout == 0 and self.running):
                self.run(next(iter(self.started)))
            elif self.lazy and timeout != 0 and not self.running:
                chunks += 1
                if timeout is not None and chunks > MAX_CHUNKS:
                    fail("this wait cannot time out while imap has so much to do")
                next(iter(self.lazy))()
            elif timeout is None:
                fail("this call would wait forever")
            else:
                if subject and timeout > 0 and self.running:
                    self.timeouts.setdefault(subject, set()).update(self._current_call())
                time.sleep(max(timeout, 0))
                self.poll()
                return False
        return True

    def _current_call(self) -> set[Call]:
        return {(process, process._calls) for process in self.running[-1:]}

    def change(self, subject: object) -> None:
        """Precedes whatever ends a wait for the subject. It ends the task if a worker might still be waiting natively."""
        if calls := self.timeouts.get(subject):
            calls -= {call for call in calls if call[0]._joined}
            if calls - self._current_call():
                fail("a worker has already timed out waiting for this")

    def mark_joined(self, process: "Process") -> None:
        """Notes that the script has waited for a worker's end, so that nothing it does now could have reached it."""
        process._joined |= not self.running

    def finish(self) -> None:
        """Runs the processes that the script never waited for, and checks the pools that it never closed."""
        try:
            while waiting := [process for process in self.started if not process.daemon]:
                self.run(waiting[0])
            for memory in list(self.unchecked):
                check_shared(memory)
        except Exception:  # noqa: BLE001 - atexit would ignore it
            traceback.print_exc()
            os._exit(1)


scheduler = Scheduler()
atexit.register(scheduler.finish)


class Process:
    _method: str | None = None
    _calls = 0
    _joined = False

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

    def _begin(self, method: str) -> "Process":
        assert self.pid is None, "cannot start a process twice"
        self._begun = True
        self._context_variables = _new_context(method)
        self._forked = method == "fork"
        for holders in scheduler.holders.values():
            if method != "thread" and current_process() in holders:
                holders.add(self)
        return self

    def run(self) -> None:
        if self._target:
            self._target(*self._args, **self._kwargs)

    def _run_to_exit(self) -> int:
        try:
            self.run()
        except SystemExit as error:
            if isinstance(error.code, str):
                print(error.code, file=sys.stderr)
            return error.code if isinstance(error.code, int) else int(error.code is not None)
        except SANDBOX_ERRORS:
            raise
        except Exception:  # noqa: BLE001 - it ends only this process
            print(f"Process {self.name}:", traceback.format_exc(), sep="\n", end="", file=sys.stderr)
            return 1
        return 0

    def start(self) -> None:
        method = self._method or scheduler.method or "fork"
        self._begin(method)
        memory = Memory(method)
        memory.include([self, self._target, *self._args, *self._kwargs.values()])
        scheduler.started[self] = memory

    def join(self, timeout: float | None = None) -> None:
        assert self.pid is not None, "can only join a started process"
        scheduler.run(self)
        scheduler.wait(lambda: self._exitcode is not None, timeout)
        if timeout is None:
            scheduler.mark_joined(self)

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
_main = Process(name="MainProcess")._begin("thread")
# Workers often seed their generators, or name their files, with their process ID.
vars(os)["getpid"] = lambda: current_process().pid
