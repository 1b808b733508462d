"""The executors of concurrent.futures for one core. A future has finished by the time submit returns it."""

from collections.abc import Iterable, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future
from functools import partial
from typing import Any

from _loop_pool import Function, Worker, call_each, chunks
from _loop_process import SANDBOX_ERRORS, check_shared, scheduler


class BrokenProcessPool(BrokenExecutor):
    pass


class BrokenThreadPool(BrokenExecutor):
    pass


class _Executor(Executor):
    def __init__(self, max_workers: int | None, start: Function, broken: type[BrokenExecutor]) -> None:
        self._max_workers = max(max_workers or 1, 1)
        self._start, self._broken = start, broken
        self._worker: Worker | None = None
        self._shutdown = False

    def submit(self, fn: Function, /, *args: Any, **kwargs: Any) -> Future[Any]:
        if self._shutdown:
            raise RuntimeError("cannot schedule new futures after shutdown")
        try:
            worker = self._worker = self._worker or self._start()
        except Exception as error:
            raise self._broken("the pool's initializer failed") from error
        future: Future[Any] = Future()
        try:
            future.set_result(worker.call(fn, *args, **kwargs))
        except SANDBOX_ERRORS:
            raise
        except BaseException as error:  # noqa: BLE001 - the future raises it
            future.set_exception(error)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._check_shared()
        if wait and self._worker:
            scheduler.mark_joined(self._worker.process)
        self._shutdown = True
        self._worker = None

    def _check_shared(self) -> None:
        if self._worker:
            check_shared(self._worker.memory)


class ThreadPoolExecutor(_Executor):
    def __init__(
        self,
        max_workers: int | None = None,
        thread_name_prefix: str = "",
        initializer: Function | None = None,
        initargs: Iterable[Any] = (),
    ) -> None:
        super().__init__(max_workers, partial(Worker, "thread", initializer, initargs), BrokenThreadPool)


class ProcessPoolExecutor(_Executor):
    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: Any = None,
        initializer: Function | None = None,
        initargs: Iterable[Any] = (),
        *,
        max_tasks_per_child: int | None = None,
    ) -> None:
        method = mp_context._method if mp_context else "spawn" if max_tasks_per_child else None
        super().__init__(
            max_workers, partial(Worker, method, initializer, initargs, max_tasks_per_child), BrokenProcessPool
        )

    def map(
        self, fn: Function, *iterables: Iterable[Any], timeout: float | None = None, chunksize: int = 1
    ) -> Iterator[Any]:
        results = super().map(partial(call_each, fn), chunks(zip(*iterables), chunksize))
        self._check_shared()
        return (value for chunk in results for value in chunk)
