"""Makes many calls in one task of an environment. This module runs in the sandbox.

The task loads the function, and forks for each call. The call reports what it had to import or compile, and the task
does the same before it forks again. Whatever the task cannot undo ends it, and its calls are then repeated separately.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import marshal
import os
import sys
import threading
from importlib import import_module
from typing import Any, NoReturn

from . import _batch, _jit, _written
from ._call import Call
from ._inert import Reach
from ._leftovers import Files, Processes
from ._libc import libc

NOTES = "/tmp/sheaf-notes"
REACH_KNOWS_BYTECODE = (3, 11) <= sys.version_info < (3, 15)


def run(call: Call) -> int:
    _Task(call).run()
    return 0


class _Task:
    def __init__(self, call: Call) -> None:
        self._call, self._batch, self._streams = call, _batch.Batch(call), (call.stdout, sys.stderr)
        loaded = call.preload(self._batch.shared)
        self._reach = Reach(loaded) if REACH_KNOWS_BYTECODE and self._batch.only_literals() else None
        self._jitted = _jit.Shared()
        self._notes = os.open(NOTES, os.O_RDWR | os.O_CREAT)  # a pipe could be kept open by a call's subprocess
        os.remove(NOTES)
        self._numbers = self._batch.numbers
        self._done = self._failed = 0  # calls

    def run(self) -> None:
        files = self._prepare([], [])
        while self._done < len(self._numbers):
            self._done, self._failed, code, imports, signatures = self._fork()
            _written.report(self._call.stdout, files.restore(f"{_batch.FILES}/{self._numbers[self._done]}"))
            self._end(code)
            if (imports or signatures) and self._done < len(self._numbers):
                files = self._prepare(imports, signatures)
        self._flush()
        self._batch.finish(self._failed)

    def _prepare(self, imports: list[str], signatures: list[Any]) -> Files:
        for name in imports:
            with contextlib.suppress(ImportError):  # each call then imports it for itself
                import_module(name)
        self._jitted.compile(signatures)
        if _has_threads():
            sys.exit("calls cannot share a task: a library has started threads, which a fork would wait for in vain")
        gc.freeze()  # a collection in a call would copy every page
        return Files()

    def _fork(self) -> Any:
        """Returns the note that the child leaves."""
        self._flush()
        os.ftruncate(self._notes, 0)
        processes = Processes()
        child = os.fork()
        if child == 0:
            self._child()
        _, status = os.waitpid(child, 0)
        processes.restore()
        note = os.pread(self._notes, os.fstat(self._notes).st_size, 0)
        if status or not note:
            sys.exit("a call ended its process, or cannot share a task")
        return marshal.loads(note)

    def _child(self) -> NoReturn:
        """Makes calls until one may have changed something. It exits as Python would, but without the slow teardown."""
        try:
            _jit.adopt_openmp()
            atexit._clear()  # the task still needs what these would remove
            code = self._make()
            while self._done + 1 < len(self._numbers) and self._reach and self._reach.untouched():
                self._end(code)
                code = self._make()
            vars(threading)["_shutdown"]()
            atexit._run_exitfuncs()
            if "multiprocessing.util" in sys.modules:
                sys.modules["multiprocessing.util"]._exit_function()  # it affects only what this process created
            self._flush()
            note = self._done, self._failed, code, self._call.imported(), self._jitted.new_signatures()
            os.pwrite(self._notes, marshal.dumps(note), 0)
            _batch.close_files()
        finally:
            os._exit(0)

    def _make(self) -> int:
        self._batch.select(self._done)
        return self._call.finish()

    def _end(self, code: int) -> None:
        _batch.end(self._numbers[self._done], code, self._streams)
        self._done, self._failed = self._done + 1, self._failed + (code != 0)

    def _flush(self) -> None:
        _batch.flush(self._streams)
        libc.fflush(None)


def _has_threads() -> bool:
    """Ignores the thread of pyarrow's allocator, which is prepared for forks."""
    for thread in set(os.listdir("/proc/self/task")) - {str(os.getpid())}:
        with contextlib.suppress(OSError), open(f"/proc/self/task/{thread}/comm", "rb") as name:  # it may have ended
            if not name.read().startswith(b"jemalloc"):
                return True
    return False
