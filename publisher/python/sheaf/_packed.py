"""Makes many calls in one task. This module runs in the sandbox.

The runtime copies its memory once the function is loaded, and restores that copy after each call that may have changed
anything. Only a short note survives, so no call can see what another left behind.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import marshal
import os
import sys
from collections.abc import Callable, Generator, Iterator
from importlib import import_module
from typing import TYPE_CHECKING, Any

from ._inert import Reach

if TYPE_CHECKING:
    from ._task import Call

ROWS = "/in/sheaf-calls.tsv"
FILES = "/out/sheaf-calls"
CALLS_PER_STEP = 64  # between two chances to save the task, while no rewind is needed
MAX_IMPORTS = 32  # in one note; the next call reports the rest

Make = Callable[[int], Generator[Any, None, int]]  # makes the call of a row, and returns its exit code

_rewind = import_module("_rewind")
_streams: tuple[Any, Any] = sys.__stdout__, sys.__stderr__


def run(call: Call) -> Iterator[Any]:
    """Makes a call for each row, and ends each call's output with a line that gives its exit code."""
    first, *columns = call.options["calls"].split(",")
    with open(ROWS, encoding="utf-8", newline="") as file:
        rows = file.read().split("\n")[:-1]
    _streams[1].reconfigure(line_buffering=False)
    shared, only_literals = _shared(columns, rows)
    loaded = call.preload(shared)

    def make(number: int) -> Generator[Any, None, int]:
        call.fill(dict(zip(columns, rows[number - numbers.start].split("\t"))), number)
        return call.make()

    numbers = range(int(first), int(first) + len(rows))
    failed = yield from _isolated(make, numbers, call, Reach(loaded) if only_literals else None)
    if failed:
        sys.exit(f"{failed} of this task's {len(rows)} calls failed; the job's table has their errors")


def _shared(columns: list[str], rows: list[str]) -> tuple[dict[str, str], bool]:
    """Returns the columns that have the same pickle in all rows, and whether all other values are literals."""
    shared = {
        columns[place]: cell
        for place, cell in enumerate(rows[0].split("\t"))
        if cell.startswith("<") and all(row.split("\t", place + 1)[place] == cell for row in rows)
    }
    return shared, "\t".join(["", *rows]).count("\t<") == len(shared) * len(rows)


def _isolated(make: Make, numbers: range, call: Call, reach: Reach | None) -> Generator[Any, None, int]:
    """Makes the calls, and returns how many failed."""
    done = failed = 0
    while done < len(numbers):
        _flush()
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
            _end(numbers[done], code)
            _flush()
            if wrote:
                _put_away(f"{FILES}/{numbers[done]}")
            done, failed = done + 1, failed + (code != 0)
            marked = not imports and done < len(numbers)
            if wrote or not marked:
                _rewind.rewind(marshal.dumps((done, failed, None, imports, marked)), marked)
                yield None

        code = yield from make(numbers[done])
        while done + 1 < len(numbers) and reach and reach.untouched():
            _end(numbers[done], code)
            done, failed = done + 1, failed + (code != 0)
            if done % CALLS_PER_STEP == 0:
                yield done / len(numbers)
            call.draws = "random" in sys.modules  # such a function has no other way to chance or the clock
            code = yield from make(numbers[done])
        atexit._run_exitfuncs()
        _flush()
        _close_files()
        _rewind.rewind(marshal.dumps((done, failed, code, call.imported()[:MAX_IMPORTS], True)), True)
        yield (done + 1) / len(numbers)
    return failed


def _flush() -> None:
    for stream in _streams:
        if not stream.closed:
            stream.flush()


def _close_files() -> None:
    """Closes the files that a call left open, outermost first, as the end of a task would."""
    if _rewind.writing():
        files = [thing for thing in gc.get_objects() if issubclass(type(thing), io.IOBase)]
        depth: dict[type, int] = {io.TextIOWrapper: 0, io.BufferedWriter: 2, io.BufferedRandom: 2, io.FileIO: 3}
        for file in sorted(files, key=lambda file: depth.get(type(file), 1)):  # gzip lies between
            with contextlib.suppress(OSError, ValueError):
                file.close()


def _end(number: int, code: int) -> None:
    line = f"\n# call {number}: exit {code}\n"
    for stream in _streams:
        stream.write(line)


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
