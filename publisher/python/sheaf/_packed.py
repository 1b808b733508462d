"""Makes many calls in one task. This module runs in the sandbox.

The runtime copies its memory once the function is loaded, and restores that copy after each call that may have changed
anything. Only a short note survives, so no call can see what another left behind.
"""

from __future__ import annotations

import atexit
import gc
import marshal
import os
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from importlib import import_module
from typing import Any

from . import _batch, _written
from ._call import Call
from ._inert import Reach

CALLS_PER_STEP = 64  # between two chances to save the task, while no rewind is needed
MAX_IMPORTS = 32  # in one note; the next call reports the rest

Make = Callable[[int], Generator[Any, None, int]]  # makes a task's nth call, and returns its exit code

_rewind = import_module("_rewind")
_streams: tuple[Any, Any] = sys.__stdout__, sys.__stderr__


def run(call: Call) -> Iterator[Any]:
    """Makes a call for each row, and ends each call's output with a line that gives its exit code."""
    batch = _batch.Batch(call)
    _streams[1].reconfigure(line_buffering=False)
    loaded = call.preload(batch.shared)

    def make(place: int) -> Generator[Any, None, int]:
        batch.select(place)
        return call.make()

    failed = yield from _isolated(make, batch.numbers, call, Reach(loaded) if batch.only_literals() else None)
    batch.finish(failed)


def _isolated(make: Make, numbers: Sequence[int], call: Call, reach: Reach | None) -> Generator[Any, None, int]:
    """Makes the calls, and returns how many failed."""
    done = failed = 0
    while done < len(numbers):
        _batch.flush(_streams)
        gc.freeze()  # or each call might start with the same full collection
        _rewind.mark()
        yield None  # every rewind returns here

        note, wrote = _rewind.note()
        done, failed, code, imports, marked = marshal.loads(note) if note else (done, failed, None, [], True)
        if not marked:  # the libraries that the last call imported become part of the next mark
            for name in imports:
                import_module(name)
            continue
        if code is not None:  # a call has just ended
            if wrote:
                _written.report(_streams[0], _written.in_webassembly())
            _batch.end(numbers[done], code, _streams)
            _batch.flush(_streams)
            if wrote:
                _put_away(f"{_batch.FILES}/{numbers[done]}")
            done, failed = done + 1, failed + (code != 0)
            marked = not imports and done < len(numbers)
            if wrote or not marked:
                _rewind.rewind(marshal.dumps((done, failed, None, imports, marked)), marked)
                yield None

        code = yield from make(done)
        while done + 1 < len(numbers) and reach and reach.untouched():
            _batch.end(numbers[done], code, _streams)
            done, failed = done + 1, failed + (code != 0)
            if done % CALLS_PER_STEP == 0:
                yield done / len(numbers)
            call.draws = "random" in sys.modules  # such a function has no other way to chance or the clock
            code = yield from make(done)
        atexit._run_exitfuncs()
        _batch.flush(_streams)
        if _rewind.writing():
            _batch.close_files()
        _rewind.rewind(marshal.dumps((done, failed, code, call.imported()[:MAX_IMPORTS], True)), True)
        yield (done + 1) / len(numbers)
    return failed


def _put_away(folder: str) -> None:
    """Moves a call's files out of the next call's sight."""
    out = os.open("/out", os.O_RDONLY)
    for name in os.listdir("/out"):
        if os.access(name, os.F_OK, dir_fd=out):  # by descriptor, inputs are not found
            os.makedirs(folder, exist_ok=True)
            os.rename(f"/out/{name}", f"{folder}/{name}")
    for parent, folders, files in os.walk("/tmp", topdown=False):
        for name in files:
            os.remove(f"{parent}/{name}")
        for name in folders:
            os.rmdir(f"{parent}/{name}")
