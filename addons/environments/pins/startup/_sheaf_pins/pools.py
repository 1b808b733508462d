"""Makes pools of processes or threads repeatable by letting their first worker take every item.

This applies to tasks with one core, where it costs no time. Each further worker waits until the worker before it has
exited, or seems stuck. Items that wait for each other therefore still finish.
"""

from __future__ import annotations

import ctypes
import functools
import io
import itertools
import os
import select
import sys
import threading
import time
import weakref
from contextlib import contextmanager, suppress

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

_LIBRARY = ctypes.CDLL(None)

# The main functions of workers. In a process, the arguments start with the two queues and the initializer.
_WORKERS = {
    ("multiprocessing.pool", "worker"),
    ("multiprocess.pool", "worker"),
    ("concurrent.futures.thread", "_worker"),
    ("concurrent.futures.process", "_process_worker"),
    ("joblib.externals.loky.process_executor", "_process_worker"),
    ("loky.process_executor", "_process_worker"),
}

# A worker seems stuck once it has spent this many seconds on one item. They are counted in samples, so that a paused
# task does not use them up.
_STUCK_ASLEEP, _STUCK_RUNNING = 3, 1800
_SAMPLES_PER_SECOND = 10

# A worker reports its state to the next one through a pipe.
_BUSY, _IDLE = b"+", b"-"
_PIPE_SIZE = 1 << 16

# Giving way is slow, so a process does it only for so many items, and tries for about five seconds.
_turns_left = 1000
_ATTEMPTS = 100

_EAGER_THREADS = 32  # each reserves 8 MiB of the task's memory


def _is_ordered() -> bool:
    return os.environ.get("SHEAF_POOLS") != "concurrent"


def _takes_turns(process_or_thread: Any) -> bool:
    target = getattr(process_or_thread, "_target", None)
    name = getattr(target, "__module__", None), getattr(target, "__name__", None)
    return name in _WORKERS and _is_ordered()


def order_processes(module: Any) -> None:
    """Chains the processes of each pool as they start."""
    original = module.BaseProcess.start
    newest: weakref.WeakKeyDictionary[Any, tuple[int, Any]] = weakref.WeakKeyDictionary()

    @functools.wraps(original)
    def start(self: Any) -> None:
        if not _takes_turns(self):
            original(self)
            return
        queue = self._args[0]
        reader, writer = sys.modules[module.__package__].Pipe(duplex=False)
        self._target = functools.partial(_work, os.getpid(), newest.get(queue), writer, self._target)
        with writer:
            original(self)
        newest[queue] = self.pid, reader

    module.BaseProcess.start = start


def _work(owner: int, predecessor: tuple[int, Any] | None, writer: Any, target: Any, queue: Any, *args: Any) -> None:
    if predecessor:
        has_initializer = len(args) > 1 and args[1] is not None
        with _clocks_stopped():
            _wait_for(*predecessor, owner if has_initializer else None)
    if target.__globals__.get("time") is time.time:
        target.__globals__["time"] = time.monotonic  # loky reads it to decide when to check its memory
    os.set_blocking(writer.fileno(), False)
    original: Callable[..., Any] = queue.get

    def report(state: bytes) -> None:
        with suppress(OSError):  # the next worker may not exist, or no longer listen
            os.write(writer.fileno(), state)

    def get(**_: Any) -> Any:
        report(_IDLE)
        item = original()  # without loky's timeout, which would replace idle workers only on slow machines
        if item is not None:
            _give_way(owner)
        report(_BUSY)
        if item is not None and isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(line_buffering=True)  # or Pool.terminate would race with the final flush
        return item

    queue.get = get
    report(_BUSY)  # with the pool's initializer
    target(queue, *args)


class _ThreadQueue:
    """One thread's view of its pool's queue. It withholds items until the thread before has exited or seems stuck."""

    def __init__(self, queue: Any, thread: threading.Thread, predecessor: _ThreadQueue | None) -> None:
        self._queue, self._thread, self._predecessor = queue, thread, predecessor
        self._busy, self._stuck = False, 0.0
        self.put = queue.put

    def get(self, block: bool = True) -> Any:
        if self._predecessor:
            with _clocks_stopped():
                self._predecessor.wait()
            self._predecessor = None
        self._busy = False
        item = self._queue.get(block)
        if item is not None:
            _give_way(os.getpid())
        self._busy, self._stuck = True, 0.0
        return item

    def get_nowait(self) -> Any:
        return self.get(block=False)

    def wait(self) -> None:
        while self._stuck < 1 and self._thread.is_alive():
            self._thread.join(1 / _SAMPLES_PER_SECOND)
            sample = _sample(os.getpid()) if self._busy else 0
            self._stuck += sample


@functools.lru_cache(maxsize=1)  # runs once
def _chain_threads() -> None:
    thread_class: Any = threading.Thread
    original = thread_class.start
    newest: weakref.WeakValueDictionary[Any, _ThreadQueue] = weakref.WeakValueDictionary()

    @functools.wraps(original)
    def start(self: Any) -> None:
        if _takes_turns(self):
            queue = next(arg for arg in self._args if hasattr(arg, "get"))
            view = newest[queue] = _ThreadQueue(queue, self, newest.get(queue))
            self._args = tuple(view if arg is queue else arg for arg in self._args)
        original(self)

    thread_class.start = start


def order_threads(_: Any) -> None:
    """Chains the threads of each pool as they start."""
    _chain_threads()


def order_executor(module: Any) -> None:
    """Also starts threads whether or not one happens to be idle, since their number affects later random streams."""
    _chain_threads()
    original = module.ThreadPoolExecutor._adjust_thread_count

    def adjust(self: Any) -> None:
        if self._max_workers <= _EAGER_THREADS and hasattr(self, "_idle_semaphore"):
            self._idle_semaphore.acquire = lambda **_: False
        original(self)

    module.ThreadPoolExecutor._adjust_thread_count = adjust


def _give_way(owner: int) -> None:
    """Waits until the pool's owner has dealt with earlier results, so that it and the next item print in order."""
    global _turns_left
    if _turns_left <= 0:
        return
    _turns_left -= 1
    with _clocks_stopped():
        for attempt in range(_ATTEMPTS):
            time.sleep(attempt / 1000)
            if not any(_is_running(owner) for _ in range(2)):  # one pass can miss a thread that wakes another
                return
    _turns_left = 0  # the owner has work of its own


@contextmanager
def _clocks_stopped() -> Iterator[None]:
    state = ctypes.create_string_buffer(256)
    preloaded = hasattr(_LIBRARY, "sheaf_save")  # not if the script has replaced LD_PRELOAD
    if preloaded:
        _LIBRARY.sheaf_save(state)
    yield
    if preloaded:
        _LIBRARY.sheaf_restore(state)


def _wait_for(pid: int, reader: Any, owner: int | None) -> None:
    """Returns when a worker has exited or seems stuck, or when the pool's owner seems to wait for all initializers."""
    os.set_blocking(reader.fileno(), False)
    closed = select.poll()
    closed.register(reader, select.POLLHUP)
    busy, stuck, received = False, 0.0, 0
    while stuck < 1 and not closed.poll(1000 / _SAMPLES_PER_SECOND):
        with suppress(BlockingIOError):
            reports = os.read(reader.fileno(), _PIPE_SIZE)
            received += len(reports)
            busy, stuck = reports.endswith(_BUSY) or len(reports) == _PIPE_SIZE, 0.0  # a full pipe drops reports
        if busy:
            stuck += _sample(pid)
        elif owner and received == len(_BUSY + _IDLE) and not _is_running(owner):  # no item has come yet
            stuck += 1 / _SAMPLES_PER_SECOND / _STUCK_ASLEEP


def _sample(pid: int) -> float:
    """Returns the fraction of our patience that a busy worker has used up since the last sample."""
    return 1 / _SAMPLES_PER_SECOND / (_STUCK_RUNNING if _is_running(pid) else _STUCK_ASLEEP)


def _is_running(pid: int) -> bool:
    """Reports whether any thread of a process or its descendants, apart from ours, is computing or reading the disk."""
    threads = f"/proc/self/../{pid}/task"  # in the sandbox, /proc itself lists only the first processes
    with suppress(OSError):
        ours = os.path.basename(os.readlink("/proc/self/../thread-self"))
        return any(_is_thread_running(f"{threads}/{thread}") for thread in os.listdir(threads) if thread != ours)
    return False


def _is_thread_running(directory: str) -> bool:
    with suppress(OSError):
        with open(f"{directory}/stat", "rb") as stat:
            if stat.read().rpartition(b") ")[2].startswith((b"R", b"D", b"T")):
                return True
        with open(f"{directory}/children", "rb") as children:
            return any(_is_running(int(child)) for child in children.read().split())
    return False


def order_futures(module: Any) -> None:
    """Makes as_completed yield finished futures in the order of their creation, not of their addresses."""
    create, yield_finished = module.Future.__init__, module._yield_finished_futures
    serials = itertools.count()

    def initialize(self: Any) -> None:
        create(self)
        self._sheaf_serial = next(serials)

    def yield_in_order(futures: list[Any], *args: Any, **kwargs: Any) -> Any:
        futures.sort(key=lambda future: -getattr(future, "_sheaf_serial", 0))  # they are taken from the end
        return yield_finished(futures, *args, **kwargs)

    module.Future.__init__, module._yield_finished_futures = initialize, yield_in_order


def order_joblib(module: Any) -> None:
    """Handles finished batches in the thread that called Parallel. Otherwise, threads race to consume its iterator."""
    from queue import SimpleQueue

    parallel, callback = module.Parallel, module.BatchCompletionCallBack
    start, is_unfinished, complete = parallel._start, parallel._wait_retrieval, callback.__call__

    def start_in_order(self: Any, *args: Any) -> None:
        may_block = _is_ordered() and self.timeout is None and self._backend.supports_retrieve_callback
        self._sheaf_finished = SimpleQueue() if may_block else None
        start(self, *args)

    def complete_later(self: Any, *args: Any) -> None:
        if self.parallel._sheaf_finished:
            self.parallel._sheaf_finished.put((self, *args))
        else:
            complete(self, *args)

    def complete_next(self: Any) -> Any:
        if self._sheaf_finished and not self._aborting and self.n_completed_tasks < self.n_dispatched_tasks:
            complete(*self._sheaf_finished.get())
            return True  # so that the caller looks at the outcome
        return is_unfinished(self)

    def batch_size(self: Any) -> Any:
        """By the simulated clock all items seem quick, so batches would double until they exhaust the memory."""
        return 1 + self.n_dispatched_tasks // 1000 if self.batch_size == "auto" else self.batch_size

    parallel._start, parallel._wait_retrieval, callback.__call__ = start_in_order, complete_next, complete_later
    parallel._get_batch_size = batch_size
