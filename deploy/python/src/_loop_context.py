"""multiprocessing.context. The attributes of the default context are those of multiprocessing itself.

The classes have CPython's names, because cluster.map pickles `multiprocessing.Pool` as a method of its context.
"""

from typing import Any, NoReturn

import _loop_pool as pool
import _loop_process as process
import _loop_shared as shared
from _loop_process import Process, scheduler


class ProcessError(Exception):
    pass


class TimeoutError(ProcessError):
    pass


class ForkProcess(Process):
    _method = "fork"


class SpawnProcess(Process):
    _method = "spawn"


class BaseContext:
    _method: str | None = None

    Process, ProcessError, TimeoutError = Process, ProcessError, TimeoutError
    Queue = SimpleQueue = JoinableQueue = shared.Queue
    Semaphore = shared.Semaphore
    BoundedSemaphore = shared.BoundedSemaphore
    Value = RawValue = shared.Value
    Array = RawArray = shared.Array
    Lock, RLock, Event, Manager = shared.Lock, shared.RLock, shared.Event, shared.Manager
    Pipe = staticmethod(shared.Pipe)
    current_process = staticmethod(process.current_process)
    parent_process = staticmethod(process.parent_process)
    active_children = staticmethod(process.active_children)

    def Pool(self, *args: Any, **kwargs: Any) -> pool.Pool:
        kwargs["context"] = self
        return pool.Pool(*args, **kwargs)

    def Barrier(self, *args: object, **kwargs: object) -> NoReturn:
        process.fail("Barrier and Condition are not available")

    Condition = Barrier

    def cpu_count(self) -> int:
        return 1

    def freeze_support(self) -> None:
        pass

    def get_context(self, method: str | None = None) -> "BaseContext":
        if method is not None and method not in CONTEXTS:
            raise ValueError(f"cannot find context for {method!r}")
        return CONTEXTS[method] if method else self

    def get_all_start_methods(self) -> list[str]:
        return list(CONTEXTS)

    def get_start_method(self, allow_none: bool = False) -> str | None:
        return self._method or scheduler.method or (None if allow_none else "fork")

    def set_start_method(self, method: str | None, force: bool = False) -> None:
        scheduler.method = self.get_context(method)._method

    def get_logger(self) -> Any:
        import logging

        return logging.getLogger("multiprocessing")

    def log_to_stderr(self, level: int | None = None) -> Any:
        import logging

        logger = self.get_logger()
        logger.addHandler(logging.StreamHandler())
        logger.setLevel(level or logger.level)
        return logger


class DefaultContext(BaseContext):
    pass


class ForkContext(BaseContext):
    _method = "fork"
    Process = ForkProcess


class SpawnContext(BaseContext):
    _method = "spawn"
    Process = SpawnProcess


class ForkServerContext(SpawnContext):
    _method = "forkserver"


CONTEXTS = {"fork": ForkContext(), "spawn": SpawnContext(), "forkserver": ForkServerContext()}
EXPORTS = {name: getattr(DefaultContext(), name) for name in vars(BaseContext) if not name.startswith("_")}
