"""The results of a job, while they come and afterwards."""

from __future__ import annotations

import collections
import concurrent.futures
import html
import itertools
import os
import re
import sys
import tempfile
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any, overload

from . import _values
from ._errors import Error
from ._job import Job, reworded
from ._program import Command, call
from ._progress import DRAW_EVERY, Progress
from ._row import Row, printable

SHOWN = 10  # rows, where a table is printed


@dataclass(frozen=True)
class Plot:
    """A picture, which notebooks show."""

    svg: str = field(repr=False)

    def _repr_svg_(self) -> str:
        return self.svg


class Table:
    """One row for each task of a job. It fills in the background; what needs all rows waits for them."""

    __module__ = "sheaf"

    id: str
    """What `Cluster.job` finds the job by. Of a job on this machine, it is the folder with its results."""
    name: str
    state: str
    """One of "running", "done" and "cancelled"."""

    def __init__(
        self,
        id: str,
        name: str,
        tasks: int,
        command: Sequence[str],
        server: Sequence[str],
        job: Job | None,
        quiet: bool,
    ) -> None:
        self.id, self.name, self.state = id, printable(name), "running"
        self._tasks, self._server, self._job = tasks, server, job
        self._progress = None if quiet else Progress()
        self._warned = False
        self._changed = threading.Condition()  # guards what follows
        self._rows: dict[int, Row] = {}
        self._arrived: list[int] = []
        self._counts: collections.Counter[str] = collections.Counter()
        self._ended = False
        self._error: str | None = None
        self._command = Command(*command, "--follow", "--stdout", *server)
        threading.Thread(target=self._follow, daemon=True).start()

    def _follow(self) -> None:
        try:
            for line in self._command:
                if "index" in line:
                    self._take(self._row(line))
                else:
                    self._tasks, self.state = line["tasks"], line["state"]
        except Exception as error:  # noqa: BLE001 - it is raised where somebody waits
            if self.state == "running":  # later, it only says that tasks failed
                self._error = reworded(str(error))
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def _row(self, line: dict[str, Any]) -> Row:
        job = self._job
        if job and line["index"] < job.tasks:
            return Row(line, job.parameters(line["index"]), job.luggage.classes)
        return Row(line, {name: _values.parse(text) for name, text in line.get("parameters", {}).items()}, {})

    def _take(self, row: Row) -> None:
        with self._changed:
            before = self._rows.get(row.index)
            if before is not None:
                self._counts[before.state] -= 1
            if before is None or before.state == "waiting":  # an accepted result can be taken back
                self._arrived.append(row.index)
            self._counts[row.state] += 1
            self._rows[row.index] = row
            self._tasks = max(self._tasks, row.index + 1)
            self._changed.notify_all()

    def _standing(self) -> tuple[str, int, int]:
        done = len(self._rows) - self._counts["waiting"]
        text = f"{self.name}: {done:,} of {self._tasks:,} tasks"
        if self._counts["failed"]:
            text += f", {self._counts['failed']:,} failed"
        if self.state != "running":
            text += f", {self.state}"
        elif self._server and done == 0:
            text += ", waiting for volunteers"
        return text, done, self._tasks

    def _wait_for(self, ready: Callable[[], bool], deadline: float | None = None) -> None:
        """Shows progress until something is ready, or the job has ended."""
        try:
            while True:
                left = DRAW_EVERY if deadline is None else deadline - time.monotonic()
                with self._changed:
                    over = self._changed.wait_for(lambda: self._ended or ready(), min(left, DRAW_EVERY))
                if self._progress:
                    (self._progress.end if self._ended else self._progress.show)(*self._standing())
                if over:
                    break
                if left <= 0:
                    raise concurrent.futures.TimeoutError(self._standing()[0])
        except KeyboardInterrupt:
            if self._server:
                print(
                    f'\nThe job goes on in the cluster. Find it again with: cluster.job("{self.id}")', file=sys.stderr
                )
            raise
        finally:
            if self._progress:
                self._progress.clear()
        if self._error and not ready():
            again = f'\nThe job may go on. Find it again with: cluster.job("{self.id}")' if self._server else ""
            raise Error(self._error + again)

    def _at(self, index: int, deadline: float | None = None) -> Row:
        self._wait_for(lambda: index in self._rows and self._rows[index].state != "waiting", deadline)
        return self._rows[index] if index in self._rows else self._row({"index": index, "state": "waiting"})

    def _in_order(self, deadline: float | None = None) -> Iterator[Any]:
        for index in range(len(self)):
            yield self._at(index, deadline).result()
        if self._progress:
            self._progress.end(*self._standing())

    def done(self) -> bool:
        """Whether no more rows will come."""
        return self._ended

    def wait(self, timeout: float | None = None) -> Table:
        """Waits until the job has ended, and returns the table. After `timeout` seconds, raises TimeoutError."""
        self._wait_for(lambda: False, None if timeout is None else time.monotonic() + timeout)
        return self

    def cancel(self) -> None:
        """Ends the job. The results that have come stay."""
        if self._server:
            call("job", "cancel", self.id, *self._server)
        elif self.state == "running":
            self.state = "cancelled"
            self._command.stop()
        self.wait()

    def __len__(self) -> int:
        return self._tasks

    def __iter__(self) -> Iterator[Row]:
        """Each row once, as soon as its result is accepted or its task has failed."""
        seen: set[int] = set()
        read = 0

        def more() -> bool:
            return read < len(self._arrived)

        while True:
            self._wait_for(more)
            if not more():
                return
            row = self._rows[self._arrived[read]]
            read += 1
            if row.state != "waiting" and row.index not in seen:
                seen.add(row.index)
                yield row

    @overload
    def __getitem__(self, key: int) -> Row: ...
    @overload
    def __getitem__(self, key: str) -> list[Any]: ...
    def __getitem__(self, key: int | str) -> Row | list[Any]:
        """A row by its task's number, or a column by its name."""
        return self._columns(self._exported(True))[key] if isinstance(key, str) else self._at(range(len(self))[key])

    def rows(self, *, wait: bool = True) -> list[Row]:
        """All rows in the order of the tasks; with `wait=False`, those that are there now."""
        if wait:
            return [self._at(index) for index in range(len(self.wait()))]
        with self._changed:
            return [row for _, row in sorted(self._rows.items()) if row.state != "waiting"]

    def results(self) -> list[Any]:
        """All results in the order of the tasks. Raises the TaskError of the first that failed."""
        for index in range(len(self)):
            self._at(index).result()  # nobody should wait for the whole job to hear of it
        return [row.result() for row in self.rows()]

    def _exported(self, wait: bool) -> list[Row]:
        rows = self.rows(wait=wait)
        failed = [row for row in rows if row.state == "failed"]
        if failed and not self._warned:
            self._warned = True
            text = f"{len(failed):,} of {len(self):,} tasks failed; see the column error. The first: {failed[0].exception()}"
            warnings.warn(text, RuntimeWarning, stacklevel=3)
        return rows

    def _columns(self, rows: list[Row]) -> dict[str, list[Any]]:
        names = dict.fromkeys(itertools.chain(self._job.values if self._job else (), *rows))
        columns = {name: [row.get(name) for row in rows] for name in names}
        if not all(row.ok for row in rows):
            for name in ("exit", "error"):
                columns[name + "_" * (name in names)] = [getattr(row, name) for row in rows]
        return columns

    def to_pandas(self, *, wait: bool = True) -> Any:
        """A DataFrame of parameters and results. If tasks failed, it also has the columns exit and error."""
        pandas = import_module("pandas")
        rows = self._exported(wait)
        return pandas.DataFrame(self._columns(rows), index=[row.index for row in rows])

    def to_csv(self, path: str | os.PathLike[str], *, wait: bool = True) -> None:
        """Writes what `to_pandas` returns."""
        os.stat(Path(path).parent)  # a wrong folder is told before the wait
        columns = self._columns(self._exported(wait))
        with open(path, "w", newline="", encoding="utf-8", errors="backslashreplace") as file:
            lines = itertools.chain([tuple(columns)], zip(*columns.values()))
            file.writelines(",".join(map(_csv_cell, line)) + "\n" for line in lines)

    def plot(
        self,
        x: str = "",
        y: str = "",
        *,
        by: str = "",
        log: str = "",
        path: str | os.PathLike[str] | None = None,
        wait: bool = True,
    ) -> Plot:
        """Draws column y over x, with a line for each value of `by`; x alone gives a histogram.

        `log` is "x", "y" or "xy". The picture is SVG, and is also written to `path`.
        """
        self._exported(wait or not self._server)  # a local job's folder is written at its end
        named = {key: self._job.column(name) if self._job else name for key, name in (("x", x), ("y", y), ("by", by))}
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "plot.svg")
            choice = ",".join(f"{key}={value}" for key, value in {**named, "log": log, "out": file}.items() if value)
            call("job", "table", self.id, "--plot", choice, *self._server)
            plot = Plot(file.read_text(encoding="utf-8"))
        if path is not None:
            Path(path).write_text(plot.svg, encoding="utf-8")
        return plot

    def _preview(self) -> tuple[str, list[list[str]]]:
        rows = self.rows(wait=False)
        cut = len(rows) > SHOWN
        columns = self._columns(rows[: SHOWN // 2] + rows[-SHOWN // 2 :] if cut else rows)
        lines = [[_short(cell) for cell in line] for line in (columns, *zip(*columns.values()))]
        if cut:
            lines.insert(1 + SHOWN // 2, ["..."] * len(columns))
        return self._error or self._standing()[0] + (f" (job {self.id})" if self._server else ""), lines

    def __repr__(self) -> str:
        title, lines = self._preview()
        widths = [max(map(len, column)) for column in zip(*lines)]
        return "\n".join([title, *("  ".join(map(str.rjust, line, widths)) for line in lines)])

    def _repr_html_(self) -> str:
        def tr(tag: str, cells: list[str]) -> str:
            return "<tr>" + "".join(f"<{tag}>{html.escape(cell)}</{tag}>" for cell in cells) + "</tr>"

        title, (head, *lines) = self._preview()
        body = "".join(tr("td", line) for line in lines)
        return f"<p>{html.escape(title)}</p><table><thead>{tr('th', head)}</thead><tbody>{body}</tbody></table>"


def _short(value: Any) -> str:
    text = "" if value is None else f"{value:.6g}" if isinstance(value, float) else " ".join(str(value).split())
    return printable(text if len(text) <= 40 else text[:37] + "...")


def _csv_cell(value: Any) -> str:
    """As `sheaf job table` writes it: no text becomes a formula in a spreadsheet, not even behind a semicolon."""
    value = value.tolist() if hasattr(value, "tolist") else value  # numpy prints only the ends of a long array
    text = "" if value is None else str(value)
    if re.match(r"\s*[=+\-@]", text) and not re.fullmatch(r"[+-](inf|[\d./]+([eE][+-]?\d+)?j?)", text):
        text = "'" + text
    return '"' + text.replace('"', '""') + '"' if re.search(r'[,;\t"\r\n]', text) else text
