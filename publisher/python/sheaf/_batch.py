"""The rows and output of a packed task (see docs/build/layouts.md). This module runs in the sandbox."""

from __future__ import annotations

import contextlib
import gc
import io
import sys
from collections.abc import Iterable, Sequence
from typing import Any

from ._call import Call

ROWS = "/in/sheaf-calls.tsv"
FILES = "/out/sheaf-calls"


class Batch:
    def __init__(self, call: Call) -> None:
        listed, *self._columns = call.options["calls"].split(",")
        with open(ROWS, encoding="utf-8", newline="") as file:
            rows = file.read().split("\n")[:-1]
        self._call, self._rows = call, rows
        given = [int(number) for number in listed.split("+")]  # for each row, or only for the first
        self.numbers: Sequence[int] = given if len(given) > 1 else range(given[0], given[0] + len(rows))
        self.shared = {  # the columns that have the same pickle in all rows
            self._columns[place]: cell
            for place, cell in enumerate(rows[0].split("\t"))
            if cell.startswith("<") and all(row.split("\t", place + 1)[place] == cell for row in rows)
        }

    def only_literals(self) -> bool:
        """Reports whether all values outside the shared columns are literals."""
        return "\t".join(["", *self._rows]).count("\t<") == len(self.shared) * len(self._rows)

    def select(self, place: int) -> None:
        self._call.fill(dict(zip(self._columns, self._rows[place].split("\t"))), self.numbers[place])

    def finish(self, failed: int) -> None:
        if failed:
            sys.exit(f"{failed} of this task's {len(self._rows)} calls failed; the job's table has their errors")


def end(number: int, code: int, streams: Iterable[Any]) -> None:
    line = f"\n# call {number}: exit {code}\n"
    for stream in streams:
        stream.write(line)


def flush(streams: Iterable[Any]) -> None:
    for stream in streams:
        if not stream.closed:
            stream.flush()


def close_files() -> None:
    """Closes the files that a call left open, outermost first, as the end of a task would."""
    files = [thing for thing in gc.get_objects() if issubclass(type(thing), io.IOBase.__mro__[1])]  # skips the slow ABC
    depth: dict[type, int] = {io.TextIOWrapper: 0, io.BufferedWriter: 2, io.BufferedRandom: 2, io.FileIO: 3}
    for file in sorted(files, key=lambda file: depth.get(type(file), 1)):  # gzip lies between
        with contextlib.suppress(OSError, ValueError):
            file.close()
