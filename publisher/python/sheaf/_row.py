"""One task's parameters and result."""

from __future__ import annotations

import contextlib
import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from . import _decoder, _records, _values
from ._errors import TaskError, TravelWarning, task_error, warn
from ._luggage import name_of
from ._stack import LIBRARIES

ADVICE = {  # by the setting of the limit that a task has reached
    "work": 'Raise the limit with cluster.options(limits={"work": "100T"}), or make tasks smaller.',
    "output": 'Raise the limit with cluster.options(limits={"output": "256MiB"}), or return less data.',
    "memory": 'Raise the limit with cluster.options(limits={"memory": "4GiB"}), which is the most, or use less data.',
    "tensors": 'Raise the limit with cluster.options(limits={"tensors": "16GiB"}).',
    "wall": 'Raise the limit with cluster.options(limits={"wall": "4h", "deadline": "8h"}), or make tasks smaller.',
}
MAX_LOSSES = 10  # warnings about one result
TOO_LARGE = "In WebAssembly, an array must be smaller than 2 GiB. Work in chunks, or use a native environment."
MISSING_MODULE = "If a package provides the missing module, add it to cluster.options(requirements=[...])."
MISSING_DIRECTORY = re.compile(r"No such file or directory: '(?:/out/)?(\w.*)/[^/]*'$|existent directory: '(\w.*)'$")


def printable(text: str) -> str:
    """What a stranger's machine wrote, without what would steer a terminal."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", "\ufffd", text)


def _in_one_line(value: Any) -> str:
    text = name_of(value) if callable(value) else repr(value)
    return f"<{type(value).__name__}>" if "\n" in text else text


def report_losses(losses: list[str]) -> None:
    """Warns of what a result lost on its way, and empties the list."""
    for text in list(dict.fromkeys(losses))[:MAX_LOSSES]:
        warn(printable(text[:300]), TravelWarning)
    losses.clear()


def titles(returned: Collection[str], parameters: Collection[str]) -> dict[str, str]:
    """Returns the column title for each name in a result. A name that is taken gets underscores appended."""
    taken, found = {*parameters, "exit", "error"}, {}
    for name in returned:
        title = name
        while title in taken or (title != name and title in returned):
            title += "_"
        taken.add(title)
        found[name] = title
    return found


class Row(Mapping[str, Any]):
    """One task. As a mapping, it has the parameters and then the columns of the result."""

    __module__ = "sheaf"

    index: int
    parameters: dict[str, Any]
    state: str
    """One of "waiting", "accepted" (checked, but may still be corrected), "final" and "failed"."""
    exit: int | None
    stdout: str
    """What a script or program printed."""

    def __init__(self, line: Mapping[str, Any], parameters: dict[str, Any], classes: Mapping[str, type]) -> None:
        self.index, self.parameters, self.state, self.exit = line["index"], parameters, line["state"], line.get("exit")
        self.stdout = line.get("stdout", "")
        self._printed = hash(self.stdout)
        self._files: list[str] = []  # some of those that a function wrote
        printed, _, names = self.stdout.rpartition(_values.WROTE)
        if names.startswith('["') and (self.state == "failed" or _values.HEADER in printed):
            with contextlib.suppress(ValueError, RecursionError):  # a stranger's machine wrote it
                self.stdout, self._files = printed, [printable(f"{name!s:.100}") for name in json.loads(names)]
        self._stderr = printable(line["stderr"]).rstrip() if "stderr" in line else ""
        self._ended = printable(line.get("ended", "it has no result"))
        self._limit: Mapping[str, str] = line.get("limit", {})
        self._result: Any = None
        self._cells = dict(parameters)
        self._returned: dict[str, Any] = {}  # the result's columns, under their own names
        self._repeated: dict[str, Any] = {}  # the cells that are hidden because they only repeat a parameter
        self._losses: list[str] = []
        self._classes, self._raised = classes, ""
        if count := line.get("failed_requests"):
            self.state, self._ended = "failed", f"{count:,} of its requests got an error, which is in answers.jsonl"
        if self.state == "failed":
            self.stdout, _, self._raised = self.stdout.partition("\n" + _values.RAISED)
        if self.state in ("accepted", "final"):
            try:
                self._read(line.get("values") or {}, classes)
            except Exception as error:  # noqa: BLE001 - one task's output must not spoil the table
                self.state, self._ended = "failed", f"its result cannot be read: {error!r}"

    def _read(self, printed: dict[str, Any], classes: Mapping[str, type]) -> None:
        if _values.HEADER in self.stdout:
            self._result, self.stdout = _decoder.loads(self.stdout, classes, self._losses), ""
            named = isinstance(self._result, dict) and not isinstance(self._result, Counter)
            named = named and all(isinstance(key, str) for key in self._result)
            columns = self._result if named else _records.fields(self._result) or {"value": self._result}
        else:
            special = re.compile(r"[+-]?(nan|inf|infinity)", re.IGNORECASE)  # JSON has no such numbers
            columns = {k: float(v) if isinstance(v, str) and special.fullmatch(v) else v for k, v in printed.items()}
            self._result = columns["value"] if list(columns) == ["value"] else columns
        self._returned = {name: _values.plain(value) for name, value in columns.items()}
        for name, title in titles(self._returned, self.parameters).items():
            (self._repeated if self._repeats(name) else self._cells)[title] = self._returned[name]

    def _is_confirmed_by(self, line: Mapping[str, Any]) -> bool:
        return (self.state, line["state"], self._printed) == ("accepted", "final", hash(line.get("stdout", "")))

    def _has_result_of(self, other: Row) -> bool:
        return (self.exit, self._printed) == (other.exit, other._printed)

    def _repeats(self, name: str) -> bool:
        """Reports whether a column of the result only repeats the parameter of that name."""
        if name not in self.parameters:
            return False
        try:
            return _values.dumps(self._returned[name], {}) == _values.dumps(_values.plain(self.parameters[name]), {})
        except (TypeError, RecursionError):
            return False

    @property
    def ok(self) -> bool:
        return self.state in ("accepted", "final")

    @property
    def error(self) -> str | None:
        """Why the task has no result, in one line."""
        return None if self.ok else self._stderr.rpartition("\n")[2] or self._ended

    def result(self) -> Any:
        """Returns the function's result, or the values that a script printed. Raises TaskError if the task failed."""
        if error := self.exception():
            raise error
        report_losses(self._losses)
        return self._result

    def exception(self) -> TaskError | None:
        """Returns the task's error with its traceback, or None."""
        if self.ok:
            return None
        given = ", ".join(f"{k}={_in_one_line(v):.60}" for k, v in self.parameters.items())
        advice = ""
        if self._limit:
            advice = f"A task is limited to {self._limit['value']}. {ADVICE.get(self._limit.get('setting', ''), '')}"
        advice = MISSING_MODULE if str(self.error).startswith("ModuleNotFoundError") else advice
        advice = TOO_LARGE if "array is too big" in str(self.error) else advice
        missing = re.search(r"No module named '(\w+)'\. Sheaf's Python", str(self.error))
        if missing and missing[1] in LIBRARIES:
            advice = f'Name the library with cluster.options(packages=["{LIBRARIES[missing[1]].package}"]).'
        if absent := MISSING_DIRECTORY.search(str(self.error)):
            names = json.dumps([absent[1] or absent[2]])
            advice = f"Tasks start without your directories. To write there, use cluster.options(mkdir={names}); "
            advice += f"to read from there, use inputs={names}."
        what = f"task {self.index} ({given}) failed: {self._ended}. {advice}".rstrip()
        return task_error(what, self.parameters, self.exit, self._stderr, self._raised, self._classes)

    def __getitem__(self, column: str) -> Any:
        if column not in self._cells:
            self.result()  # of a failed task, the traceback says more than a KeyError
            return self._repeated[column]
        report_losses(self._losses)
        return self._cells[column]

    def __contains__(self, column: object) -> bool:
        return column in self._cells

    def get(self, column: str, default: Any = None) -> Any:
        return self._cells.get(column, self._repeated.get(column, default))

    def __iter__(self) -> Iterator[str]:
        return iter(self._cells)

    def __len__(self) -> int:
        return len(self._cells)

    def __repr__(self) -> str:
        cells = self._cells if self.ok else {**self._cells, "error": self.error}
        return f"Row({', '.join(f'{name}={value!r}' for name, value in cells.items())})"
