"""multiprocessing.pool for one core: a pool has one worker, which runs each call as soon as it is submitted."""

import itertools
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, Self

import _loop_threads
from _loop_copy import copy, copy_with_code
from _loop_memory import Memory, of_script
from _loop_process import SANDBOX_ERRORS, Process, check_shared, scheduler

Function = Callable[..., Any]


class Worker:
    """Runs calls as another process would, or another thread if the method is "thread"."""

    def __init__(
        self, method: str | None, initializer: Function | None, initargs: Iterable[Any], lifetime: int | None = None
    ) -> None:
        self.method = method or scheduler.method or "fork"
        self.initializer, self.initargs, self.lifetime = initializer, tuple(initargs), lifetime
        if self.method == "thread":
            _loop_threads.install()
        self._start(needs_snapshot=True)

    def _start(self, needs_snapshot: bool) -> None:
        self.calls = 0
        self.process = Process(daemon=True)._begin(self.method)
        self.process.name = f"{self.method.title()}PoolWorker-{self.process._number}"
        self.process._method = self.method
        inherited = of_script() if self.method == "fork" and needs_snapshot else None
        self.memory = None if self.method == "thread" else Memory(self.method, inherited)
        if self.initializer:
            if self.memory:
                self.memory.include([self.initializer, *self.initargs])
            scheduler.call_in(self.process, self.memory, partial(self.initializer, *self.initargs))

    def call(self, function: Function, /, *args: Any, **kwargs: Any) -> Any:
        if self.calls == self.lifetime:
            check_shared(self.memory)
            self._start(needs_snapshot=self.lifetime != 1)  # otherwise it ends before the parent can change anything
        self.calls += 1
        if self.memory and not self.initializer:
            self.process._pid_offset += 1000  # as if another worker took each call, which may seed with the ID
        if self.memory:
            (function, args, kwargs), code = copy_with_code((function, args, kwargs))
            self.memory.include(code)

        def run() -> Any:
            result = function(*args, **kwargs)
            return copy(result) if self.memory else result

        return scheduler.call_in(self.process, self.memory, run)


def chunks(items: Iterable[Any], size: int) -> Iterator[list[Any]]:
    if size < 1:
        raise ValueError(f"chunksize must be at least 1, not {size}")
    rest = iter(items)
    return iter(lambda: list(itertools.islice(rest, size)), [])


def call_each(function: Function, chunk: list[Any]) -> list[Any]:
    return [function(*args) for args in chunk]


class AsyncResult:
    """The outcome of a call, which has always finished."""

    def __init__(self, call: Function, callback: Function | None = None, on_error: Function | None = None) -> None:
        self._success = False
        try:
            self._value = call()
            self._success = True
        except SANDBOX_ERRORS:
            raise
        except SystemExit as error:
            raise RuntimeError("a pool's worker called sys.exit(); return or raise an exception instead") from error
        except Exception as error:  # noqa: BLE001 - get raises it
            self._value, callback = error, on_error
        if callback:
            callback(self._value)

    def __class_getitem__(cls, item: object) -> type:
        return cls

    def ready(self) -> bool:
        return True

    def successful(self) -> bool:
        return self._success

    def wait(self, timeout: float | None = None) -> None:
        pass

    def get(self, timeout: float | None = None) -> Any:
        if not self._success:
            raise self._value
        return self._value


ApplyResult = MapResult = AsyncResult


class IMapIterator:
    """Runs chunks on demand, since the input may be endless. A wait may run more of them, and Pool.join runs the rest."""

    def __init__(self, pending: Iterator[AsyncResult]) -> None:
        self._pending = pending
        self._results: deque[AsyncResult] = deque()
        self._items: deque[Any] = deque()
        scheduler.lazy[self._advance] = None

    def _advance(self) -> bool:
        """Runs the next chunk, and reports whether there was one."""
        scheduler.lazy.pop(self._advance, None)  # the input may itself wait for something
        if result := next(self._pending, None):
            self._results.append(result)
            scheduler.lazy[self._advance] = None
        return result is not None

    def __iter__(self) -> Self:
        return self

    def next(self, timeout: float | None = None) -> Any:
        if not self._items:
            if not self._results and not self._advance():
                raise StopIteration
            self._items.extend(self._results.popleft().get())
        return self._items.popleft()

    __next__ = next


class Pool:
    _method: str | None = None

    def __init__(
        self,
        processes: int | None = None,
        initializer: Function | None = None,
        initargs: Iterable[Any] = (),
        maxtasksperchild: int | None = None,
        context: Any = None,
    ) -> None:
        self._processes = max(processes or 1, 1)  # scripts ask for cpu_count() - 1
        self._worker = Worker((context or self)._method, initializer, initargs, maxtasksperchild)
        self._iterators: list[IMapIterator] = []
        self._closed = False

    def _check_running(self) -> None:
        if self._closed:
            raise ValueError("Pool not running")

    def _run(self, func: Function, calls: Iterable[Any], size: int) -> Iterator[AsyncResult]:
        self._check_running()
        return self._results(func, chunks(calls, size))

    def _results(self, func: Function, pending: Iterator[list[Any]]) -> Iterator[AsyncResult]:
        for chunk in pending:
            yield AsyncResult(partial(self._worker.call, call_each, func, chunk))
        check_shared(self._worker.memory)

    def apply(self, func: Function, args: Iterable[Any] = (), kwds: dict[str, Any] | None = None) -> Any:
        return self.apply_async(func, args, kwds).get()

    def apply_async(
        self,
        func: Function,
        args: Iterable[Any] = (),
        kwds: dict[str, Any] | None = None,
        callback: Function | None = None,
        error_callback: Function | None = None,
    ) -> AsyncResult:
        self._check_running()
        return AsyncResult(lambda: self._worker.call(func, *args, **(kwds or {})), callback, error_callback)

    def map(self, func: Function, iterable: Iterable[Any], chunksize: int | None = None) -> Any:
        return self.starmap_async(func, zip(iterable), chunksize).get()

    def map_async(self, func: Function, iterable: Iterable[Any], *args: Any, **kwargs: Any) -> AsyncResult:
        return self.starmap_async(func, zip(iterable), *args, **kwargs)

    def starmap(self, func: Function, iterable: Iterable[Any], chunksize: int | None = None) -> Any:
        return self.starmap_async(func, iterable, chunksize).get()

    def starmap_async(
        self,
        func: Function,
        iterable: Iterable[Any],
        chunksize: int | None = None,
        callback: Function | None = None,
        error_callback: Function | None = None,
    ) -> AsyncResult:
        calls = list(iterable)
        # The calls of a chunk share one copy of their arguments, so chunks must have the same size as in CPython.
        results = list(self._run(func, calls, chunksize or -(-len(calls) // (4 * self._processes)) or 1))
        return AsyncResult(lambda: [value for result in results for value in result.get()], callback, error_callback)

    def imap(self, func: Function, iterable: Iterable[Any], chunksize: int = 1) -> IMapIterator:
        self._iterators.append(IMapIterator(self._run(func, zip(iterable), chunksize)))
        return self._iterators[-1]

    imap_unordered = imap

    def close(self) -> None:
        check_shared(self._worker.memory)
        self._closed = True

    def terminate(self) -> None:
        self.close()
        for iterator in self._iterators:
            scheduler.lazy.pop(iterator._advance, None)
        self._iterators.clear()
        scheduler.mark_joined(self._worker.process)

    def join(self) -> None:
        if not self._closed:
            raise ValueError("Pool is still running")
        for iterator in self._iterators:
            iterator._results.extend(iterator._pending)
        check_shared(self._worker.memory)
        scheduler.mark_joined(self._worker.process)

    def __enter__(self) -> Self:
        self._check_running()
        return self

    def __exit__(self, *_: object) -> None:
        self.terminate()


class ThreadPool(Pool):
    _method = "thread"
