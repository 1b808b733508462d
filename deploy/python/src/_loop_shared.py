"""The queues, locks and shared values of multiprocessing, for processes that run one after another."""

import array
import queue
from collections import deque
from collections.abc import Iterator, MappingView
from functools import partial, partialmethod
from types import SimpleNamespace
from typing import Any, Self

from _loop_copy import Shared, copy
from _loop_process import current_process, scheduler


class _Resource(Shared):
    """Has nothing to release."""

    def close(self) -> None:
        pass

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Queue(_Resource):
    """A put that may block forever ignores maxsize, because the consumer may not run until later."""

    def __init__(self, maxsize: int = 0) -> None:
        self._items: deque[Any] = deque()
        self._maxsize = maxsize
        self._unfinished = 0
        self._room = Shared()  # what a put waits for

    def __class_getitem__(cls, item: object) -> type:
        return cls

    def put(self, obj: Any, block: bool = True, timeout: float | None = None) -> None:
        limit = timeout if block else 0
        if limit is not None and not scheduler.wait(
            lambda: not 0 < self._maxsize <= len(self._items), limit, self._room
        ):
            raise queue.Full
        scheduler.change(self)
        self._items.append(copy(obj))
        self._unfinished += 1

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        if not scheduler.wait(lambda: self._items, timeout if block else 0, self):
            raise queue.Empty
        scheduler.change(self._room)
        scheduler.polls = 0
        return self._items.popleft()

    def qsize(self) -> int:
        scheduler.poll()
        return len(self._items)

    def empty(self) -> bool:
        return self.qsize() == 0

    def full(self) -> bool:
        return 0 < self._maxsize <= self.qsize()

    def task_done(self) -> None:
        if self._unfinished == 0:
            raise ValueError("task_done() called too many times")
        self._unfinished -= 1

    def join(self) -> None:
        scheduler.wait(lambda: self._unfinished == 0, None)

    put_nowait = partialmethod(put, block=False)
    get_nowait = partialmethod(get, block=False)
    join_thread = cancel_join_thread = _Resource.close


class Connection(_Resource):
    def __init__(self, incoming: Queue, outgoing: Queue) -> None:
        self._incoming = incoming
        self._outgoing = outgoing
        self.send = outgoing.put
        scheduler.holders[outgoing] = {current_process()}

    def _at_end(self) -> bool:
        """Reports whether every process has closed the other end. Only a fork gives the reader itself a copy of it."""
        if scheduler.started:  # one of them may have been sent that end
            return False
        me = current_process()
        holders = scheduler.holders[self._incoming] - ({me} if me in scheduler.running and not me._forked else set())
        return all(process._joined or process._exitcode is not None for process in holders)

    def poll(self, timeout: float | None = 0) -> bool:
        return scheduler.wait(lambda: self._incoming._items or self._at_end(), timeout, self._incoming)

    def recv(self) -> Any:
        self.poll(None)
        if not self._incoming._items:
            raise EOFError
        return self._incoming.get()

    def close(self) -> None:
        holders = scheduler.holders[self._outgoing]
        holders.discard(current_process())
        if not any(process._forked for process in holders):
            scheduler.change(self._outgoing)


def Pipe(duplex: bool = True) -> tuple[Connection, Connection]:
    there, back = Queue(), Queue()
    return Connection(back, there), Connection(there, back)


class Semaphore(Shared):
    def __init__(self, value: int = 1) -> None:
        self._value = value

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        acquired = scheduler.wait(lambda: self._value > 0, timeout if block else 0, self)
        self._value -= acquired
        return acquired

    def release(self) -> None:
        scheduler.change(self)
        self._value += 1

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()


class BoundedSemaphore(Semaphore):
    def __init__(self, value: int = 1) -> None:
        super().__init__(value)
        self._bound = value

    def release(self) -> None:
        if not scheduler.wait(lambda: self._value < self._bound, 0):
            raise ValueError("semaphore or lock released too many times")
        super().release()


class Lock(Semaphore):
    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        acquired = super().acquire(block, timeout)
        scheduler.locks_held += acquired
        return acquired

    def release(self) -> None:
        if self._value > 0:
            raise ValueError("lock released too many times")
        scheduler.locks_held -= 1
        super().release()


class RLock(Lock):
    _owner: object = None

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        if self._owner is current_process():
            self._value -= 1
            scheduler.locks_held += 1
        elif super().acquire(block, timeout):
            self._owner = current_process()
        return self._owner is current_process()


class Event(Shared):
    _flag = False

    def set(self) -> None:
        scheduler.poll()  # a worker that runs until this event must not find it set from the start
        scheduler.change(self)
        self._flag = True

    def clear(self) -> None:
        self._flag = False

    def is_set(self) -> bool:
        scheduler.poll()
        return self._flag

    def wait(self, timeout: float | None = None) -> bool:
        return scheduler.wait(lambda: self._flag, timeout, self)


class _Synchronized(Shared):
    def __init__(self, *_: Any, lock: Any = True) -> None:
        self._lock = lock if isinstance(lock, Semaphore) else RLock()
        self.acquire, self.release = self._lock.acquire, self._lock.release

    def get_lock(self) -> Semaphore:
        return self._lock

    def get_obj(self) -> Self:
        return self

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()


class Array(_Synchronized, array.array):  # type: ignore[type-arg]
    def __new__(cls, typecode: str, contents: Any, *, lock: Any = True) -> Self:
        items = bytes(contents * array.array(typecode).itemsize) if isinstance(contents, int) else list(contents)
        return super().__new__(cls, typecode, items)

    def __getitem__(self, index: Any) -> Any:
        if scheduler.started:
            scheduler.poll()
        found = super().__getitem__(index)
        return list(found) if isinstance(index, slice) else found

    def __setitem__(self, index: Any, value: Any) -> None:
        if isinstance(index, slice):
            value = array.array(self.typecode, list(value))
            if len(value) != len(range(len(self))[index]):
                raise ValueError("Can only assign sequence of same size")
        super().__setitem__(index, value)


class Value(_Synchronized):
    def __init__(self, typecode: str, value: Any = 0, *, lock: Any = True) -> None:
        super().__init__(lock=lock)
        self._cell = Array(typecode, [value])

    @property
    def value(self) -> Any:
        scheduler.poll()
        return self._cell[0]

    @value.setter
    def value(self, value: Any) -> None:
        scheduler.poll()
        scheduler.polls = 0
        self._cell[0] = value


class _Proxy(Shared):
    """An object in a manager. Everything that goes in or comes out is copied."""

    _subject: Any

    def __init__(self, kind: Any, /, *args: Any, **kwargs: Any) -> None:
        vars(self)["_subject"] = copy(kind(*args, **kwargs))

    def _call(self, method: str, /, *args: Any, **kwargs: Any) -> Any:
        scheduler.poll()
        args, kwargs = copy((args, kwargs))
        result = getattr(self._subject, method)(*args, **kwargs)
        if result is None and method != "get":  # it changed something
            scheduler.polls = 0
        return copy(list(result) if isinstance(result, MappingView) else result)  # type: ignore[call-overload]

    def _getvalue(self) -> Any:
        scheduler.poll()
        return copy(self._subject)

    def __deepcopy__(self, memo: object) -> Any:
        return self._getvalue()

    def __str__(self) -> str:
        return repr(self._getvalue())


class _Collection(_Proxy):
    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not hasattr(self._subject, name):
            raise AttributeError(name)
        return partial(self._call, name)

    def __iter__(self) -> Iterator[Any]:
        scheduler.poll()
        yield from map(copy, self._subject)

    def __add__(self, items: Any) -> Any:
        return self._call("__add__", items)

    def __iadd__(self, items: Any) -> Self:
        self.extend(items)
        return self

    __len__ = partialmethod(_Proxy._call, "__len__")
    __contains__ = partialmethod(_Proxy._call, "__contains__")
    __getitem__ = partialmethod(_Proxy._call, "__getitem__")
    __setitem__ = partialmethod(_Proxy._call, "__setitem__")
    __delitem__ = partialmethod(_Proxy._call, "__delitem__")


class _Namespace(_Proxy):
    def __getattr__(self, name: str) -> Any:
        return self._call("__getattribute__", name)

    def __setattr__(self, name: str, value: Any) -> None:
        self._call("__setattr__", name, value)


class _ManagedValue(_Namespace):
    def __init__(self, typecode: object, value: Any, lock: bool = True) -> None:
        super().__init__(SimpleNamespace, value=value)

    get = partialmethod(_Namespace.__getattr__, "value")
    set = partialmethod(_Namespace.__setattr__, "value")


class Manager(_Resource):
    Queue = JoinableQueue = Queue
    Semaphore = Semaphore
    BoundedSemaphore = BoundedSemaphore
    Lock, RLock, Event, Array, Value = Lock, RLock, Event, Array, _ManagedValue
    list = partial(_Collection, list)
    dict = partial(_Collection, dict)
    Namespace = partial(_Namespace, SimpleNamespace)
    shutdown = _Resource.close
