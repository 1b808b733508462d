"""Makes the scheduler aware of threading.Condition, on which events, semaphores, queues and futures wait."""

import threading
from typing import Any, NoReturn

from _loop_process import fail, scheduler

_notify = threading.Condition.notify


def wait(self: Any, timeout: float | None = None) -> bool:
    if not self._is_owned():
        raise RuntimeError("cannot wait on un-acquired lock")
    waiter = threading.Lock()
    waiter.acquire()
    self._waiters.append(waiter)  # notify removes and releases it
    state = self._release_save()
    try:
        return scheduler.wait(lambda: not waiter.locked(), timeout, self)
    finally:
        self._acquire_restore(state)
        if waiter.locked():
            self._waiters.remove(waiter)


def notify(self: Any, n: int = 1) -> None:
    scheduler.change(self)
    _notify(self, n)


def wait_at_barrier(self: Any, timeout: float | None) -> NoReturn:
    fail("threads cannot meet at a Barrier")


def install() -> None:
    threading.Condition.wait = wait  # type: ignore[method-assign]
    threading.Condition.notify = notify  # type: ignore[method-assign]
    threading.Barrier._wait = wait_at_barrier  # type: ignore[attr-defined]
