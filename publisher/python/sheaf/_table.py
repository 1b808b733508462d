"""The results of a job, while they come and afterwards."""

from __future__ import annotations

import collections
import html
import json
import os
import time
from collections.abc import Callable, Iterator, Sequence
from importlib import import_module
from pathlib import Path
from typing import Any, overload

from . import _values
from ._columns import columns_of, data_frame, write_csv
from ._errors import Error, warn
from ._files import WrittenFiles
from ._followed import Followed, Plot, delivers
from ._job import Job
from ._program import SAMPLE_OFF, Command, call
from ._row import Row, printable, report_losses

SHOWN = 10  # rows, where a table is printed
MAX_RETRIES = 8  # of lost calls; three are enough to give each call a task of its own
HOLD = 30.0  # seconds for which a row of a running job is left to the sample, before it counts as early or failed


class Table(Followed):
    """One row for each task of a job. It fills in the background; methods that need all rows wait for them."""

    __module__ = "sheaf"

    def __init__(
        self,
        id: str,
        name: str,
        tasks: int,
        command: Sequence[str],
        server: Sequence[str],
        job: Job | None,
        quiet: bool,
        gather: str | None = None,
    ) -> None:
        self._tasks = tasks
        self._gather = gather
        self._shared = job.shared if job else 0
        self._in_parts = False  # whether some rows come from other jobs, or will
        self._calls_in_first_task = 0
        self._warned = False
        self._renamed: set[str] = set()  # the results whose new title has been reported
        self._rows: dict[int, Row] = {}
        self._arrived: list[int] = []
        self._held_until: dict[int, float] = {}
        self._counts: collections.Counter[str] = collections.Counter()
        self._files = WrittenFiles(id, server, job)
        super().__init__(id, name, [*command, "--follow", "--stdout"], server, job, quiet)

    def _lines(self) -> Iterator[dict[str, Any]]:
        try:
            yield from self._lines_with_retries()
            if self._gather and self._server:  # a local job gathers as its job file says
                call("job", "fetch", self.id, "--gather", self._gather, *self._server)
        except Error as error:
            if self._gather and self.state == "done":
                self._error = error
            raise

    def _lines_with_retries(self) -> Iterator[dict[str, Any]]:
        """Holds back the calls whose task ended early, and has the cluster repeat them."""
        for left in reversed(range(MAX_RETRIES)):
            lost = {}
            for line in self._command:
                self._in_parts |= "lost" in line or line.get("job", self.id) != self.id
                if line.get("lost"):
                    lost[line["index"]] = line
                elif "index" in line or "tasks" not in line:
                    lost.pop(line.get("index"), None)
                    yield line
                elif lost and left and line["state"] == "done" and self._retry():
                    break  # the next command's verdict covers these rows too
                else:
                    yield from (*lost.values(), line)
                    lost.clear()
            if not lost:
                return
            self._command = Command("job", "table", self.id, "--follow", "--stdout", *self._server)

    def _retry(self) -> bool:
        with self._retrying:
            if self._cancelling or not self._server:
                return False
            try:
                answers = Command("job", "retry", self.id, "--lost", "--yes", *self._server)
                self._retried = [answer["job"] for answer in answers if "job" in answer]
            except Error as error:
                warn(f"some calls shared a task that ended early, and cannot be repeated: {error}")
                return False
        return True  # without a new job, another process has just repeated them

    def _read(self, line: dict[str, Any]) -> None:
        if "index" in line:
            if line.get("task") == 0 and line["index"] == self._calls_in_first_task:
                self._calls_in_first_task += 1
            before = self._rows.get(line["index"])
            if before is not None and before._is_confirmed_by(line):
                before.state = "final"  # cheaper than reading the result again
            else:
                self._take(self._row(line))
        else:
            self._tasks, self.state = line["tasks"] or self._tasks, line["state"]  # 0: it never began

    def _row(self, line: dict[str, Any]) -> Row:
        job = self._job
        if job and line["index"] < job.tasks:
            return Row(line, job.parameters(line["index"]), job.luggage.classes)
        return Row(line, {name: _values.parse(text) for name, text in line.get("parameters", {}).items()}, {})

    def _take(self, row: Row) -> None:
        with self._changed:
            self._files.add(row._files)
            before = self._rows.get(row.index)
            if before is not None:
                self._counts[before.state] -= 1
            if before is None or before.state == "waiting":  # an accepted result can be taken back
                self._arrived.append(row.index)
                if self._provisional:
                    self._held_until[row.index] = time.monotonic() + HOLD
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
            text += " or for earlier jobs" if self._job and self._job.after else ""
        return text, done, self._tasks

    def _wait_for(self, ready: Callable[[], bool], deadline: float | None = None) -> None:
        super()._wait_for(ready, deadline)
        self._report_files()

    def _report_files(self) -> None:
        with self._changed:
            if not self._gather:
                self._files.report(self.name)

    def _await_sample(self, early: Sequence[Row] = (), deadline: float | None = None) -> None:
        """Waits until no sample can replace a row. Raises if one has replaced some of the `early` rows."""
        if not self._provisional:
            return
        self._wait_for(lambda: False, deadline)
        if wrong := sum(not row._has_result_of(self._rows[row.index]) for row in early):
            text = f"{wrong:,} of the rows that this loop got while job {self.id} was running have been withdrawn"
            raise Error(f"{text}. Read the job's results again to get the checked ones", code="check_failed")

    def _is_held(self, index: int) -> bool:
        """Reports whether a row must wait for the sample, or until it has stood for HOLD seconds."""
        if not self._server:  # files are saved after the last row, and the caller might exit before that
            return bool(self._files.outputs) and not self._ended and len(self._arrived) >= self._tasks
        if not self._provisional:
            return False
        return self._error is not None or not self._ended and time.monotonic() < self._held_until[index]

    def _at(self, index: int, deadline: float | None = None) -> Row:
        def ready() -> bool:
            return index in self._rows and self._rows[index].state != "waiting" and not self._is_held(index)

        if not ready():
            self._wait_for(ready, deadline)
        self._report_files()
        return self._rows[index] if index in self._rows else self._row({"index": index, "state": "waiting"})

    def _in_order(self, deadline: float | None = None) -> Iterator[Any]:
        yield from self._checked_results(deadline)
        if self._progress:
            self._progress.end(*self._standing())

    @delivers
    def _checked_results(self, deadline: float | None) -> Iterator[Any]:
        self._await_sample(deadline=deadline)
        return (self._at(index, deadline).result() for index in range(len(self)))

    def __len__(self) -> int:
        return self._tasks

    def __iter__(self) -> Iterator[Row]:
        """Yields each row once. On a cluster, the first comes when the job is checked, unless the sample is off."""
        if self._provisional:
            self.wait()
        yield from self.early_rows()

    def early_rows(self) -> Iterator[Row]:
        """Yields the rows of a long job before they are checked. The loop ends with an error if any were wrong."""
        given: dict[int, Row] = {}
        read = 0

        def more() -> bool:
            return read < len(self._arrived) and not self._is_held(self._arrived[read])

        while True:
            self._wait_for(more)
            if len(given) == len(self) - 1:  # not after the last row, since zip() may never ask for more
                self._await_sample(list(given.values()))
            if read == len(self._arrived):
                break
            row = self._rows[self._arrived[read]]
            read += 1
            if row.state != "waiting" and row.index not in given:
                given[row.index] = row
                yield row
        self._await_sample(list(given.values()))

    @overload
    def __getitem__(self, key: int) -> Row: ...
    @overload
    def __getitem__(self, key: str) -> list[Any]: ...
    @delivers
    def __getitem__(self, key: int | str) -> Row | list[Any]:
        """Returns a row by task index, or a column by name."""
        if isinstance(key, str):
            return self._columns(self._exported(True))[key]
        self._await_sample()
        return self._at(range(len(self) or len(self.wait()))[key])  # a job that waits for others has no tasks yet

    @delivers
    def rows(self, *, wait: bool = True) -> list[Row]:
        """Returns all rows in task order. With `wait=False`, returns the rows so far, which a sample may replace."""
        if wait or self.statement.state == "refuted":
            return [self._at(index) for index in range(len(self.wait()))]
        return self._rows_so_far()

    def _rows_so_far(self) -> list[Row]:
        with self._changed:
            return [row for _, row in sorted(self._rows.items()) if row.state != "waiting"]

    @delivers
    def results(self) -> list[Any]:
        """Returns all results in task order. Raises the TaskError of the first failed task.

        For a file of requests, returns the answer to each request, as in answers.jsonl.
        """
        for index in range(len(self)):
            self._at(index).result()  # nobody should wait for the whole job to hear of it
        results = [row.result() for row in self.rows()]
        if results and all(isinstance(counts, dict) and list(counts) == ["answered", "refused"] for counts in results):
            return self._answers() or results  # another program may print the same words
        return results

    def _answers(self) -> list[Any]:
        waiver = [] if self.statement.checked else [SAMPLE_OFF]  # the caller has waited for any check that is due
        lines = Command("job", "table", self.id, "--answers", *self._server, *waiver)
        return [json.loads(line["stdout"]) for line in lines if "stdout" in line]

    def _exported(self, wait: bool) -> list[Row]:
        rows = self.rows(wait=wait)
        failed = [row for row in rows if row.state == "failed"]
        if failed and not self._warned:
            self._warned = True
            text = f"{len(failed):,} of {len(self):,} tasks failed; see the 'error' column."
            warn(f"{text} First failure: {failed[0].exception()}")
        return rows

    def _columns(self, rows: list[Row]) -> dict[str, list[Any]]:
        for row in rows:
            report_losses(row._losses)
        columns, renamed = columns_of(rows, self._job.values if self._job else ())
        for name in sorted(renamed.keys() - self._renamed):
            self._renamed.add(name)
            why = "a parameter has that name" if name in rows[0].parameters else "that name is reserved for failures"
            warn(f"the result {name!r} is in the column {renamed[name]!r}, because {why}")
        return columns

    @delivers
    def to_pandas(self, *, wait: bool = True) -> Any:
        """Returns a DataFrame of parameters and results, with "exit" and "error" columns if any task failed."""
        import_module("pandas")  # if it is missing, say so before the wait
        rows = self._exported(wait)
        return data_frame(self._columns(rows), [row.index for row in rows])

    @delivers
    def to_csv(self, path: str | os.PathLike[str], *, wait: bool = True) -> None:
        """Writes a CSV file with the same columns as `to_pandas`."""
        os.stat(Path(path).parent)  # a wrong folder is told before the wait
        for file in self._job.inputs if self._job and os.path.exists(path) else ():
            if os.path.exists(file) and os.path.samefile(file, path):
                raise ValueError(f"{os.fspath(path)} is an input of this job; write the table to another file")
        write_csv(path, self._columns(self._exported(wait)))

    @delivers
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
        """Plots column y against x, with a line for each value of `by`; x alone gives a histogram.

        `log` is "x", "y" or "xy". Returns an SVG image, which is also written to `path` if given.
        """
        self._exported(wait or not self._server)  # a local job's folder is written at its end
        named = {key: self._job.column(name) if self._job else name for key, name in (("x", x), ("y", y), ("by", by))}
        return self._plot({**named, "log": log}, path)

    def _preview(self) -> tuple[str, list[list[str]]]:
        rows = self._rows_so_far()
        cut = len(rows) > SHOWN
        columns = self._columns(rows[: SHOWN // 2] + rows[-SHOWN // 2 :] if cut else rows)
        lines = [[_short(cell) for cell in line] for line in (columns, *zip(*columns.values()))]
        if cut:
            lines.insert(1 + SHOWN // 2, ["..."] * len(columns))
        return str(self._error or "") or self._standing()[0] + (f" (job {self.id})" if self._server else ""), lines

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
