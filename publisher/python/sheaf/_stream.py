"""Keeps tasks in flight, and hands each final result to the project's function.

A task is in the database from the moment that it is returned until the function has dealt with its result: first as a
waiting row, and then in a job. A job is recorded before it is submitted, and under a name that the cluster accepts only
once. So whenever the process dies, a restart can repeat its last step without harm.
"""

from __future__ import annotations

import json
import os
import secrets
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Optional

from . import _values
from ._errors import Error
from ._program import Command
from ._row import Row
from ._statement import Statement

FORMAT = 1
MAX_JOBS = 4096  # of the sheaf command
MAX_ROW_BYTES = 8 << 10  # half of what a table allows, which counts the longest value of each column
TABLES = (
    "CREATE TABLE stream (name TEXT, place TEXT, columns TEXT, state TEXT)",
    "CREATE TABLE tasks (id INTEGER PRIMARY KEY AUTOINCREMENT, parameters TEXT, job INTEGER, handled INTEGER DEFAULT 0)",
    "CREATE INDEX tasks_by_job ON tasks (job)",
    f"PRAGMA user_version = {FORMAT}",
)


class Result(Row):
    """A task of a stream that has ended. `index` numbers the stream's tasks, and stays the same after a restart."""

    __module__ = "sheaf"

    directory: Path
    """Has the task's `stdout` and `stderr`, and its files under `out`."""


Tasks = Iterable[Mapping[str, Any]]
Function = Callable[[Result], Optional[Tasks]]


def _plain(name: str, value: Any) -> Any:
    """Returns a parameter in the form that is stored."""
    if isinstance(value, os.PathLike):
        if not os.path.isfile(value):
            raise FileNotFoundError(f"{name}: {os.fspath(value)} is not a file; use a string for any other path")
        value = os.path.abspath(value)
    value = _values.plain(value)
    if not isinstance(value, (str, int, float, type(None))) or not str(value).isprintable():
        raise TypeError(f"{name}: expected a number, printable text, a Path or None, got {value!r:.60}")
    return value


def _check_state(values: dict[str, Any] | list[Any]) -> None:
    """Refuses what JSON would silently turn into something else."""
    for key in values if isinstance(values, dict) else ():
        if not isinstance(key, str):
            raise TypeError(f"state: the key {key!r:.60} would be a string after a restart; use strings as keys")
    for value in values.values() if isinstance(values, dict) else values:
        if type(value) in (dict, list):
            _check_state(value)
        elif isinstance(value, (dict, list, tuple)):
            raise TypeError(f"state: {value!r:.60} would have another type after a restart; use a plain list or dict")


def _row(task: Mapping[str, Any]) -> list[str]:
    return ["" if value is None else str(value) for value in task.values()]


class Stream:
    """The durable state of a stream, which one process can use at a time."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        (directory / "jobs").mkdir(parents=True, exist_ok=True)
        self.db = sqlite3.connect(directory / "stream.db")
        try:
            self.db.executescript("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; BEGIN EXCLUSIVE; COMMIT")
        except sqlite3.Error as error:
            self.db.close()
            advice = "if another process is running this stream, stop it or use another directory"
            raise Error(f"cannot open the stream in {directory} ({error}); {advice}", code="directory") from None

    def open(self, first: Tasks, place: str, state: dict[str, Any]) -> None:
        """Restores the state of an existing stream, or takes the first tasks of a new one."""
        (version,) = self.db.execute("PRAGMA user_version").fetchone()
        self.place, self.first = place, list(first if version == 0 else ())
        if version == 0:
            if not self.first or not self.first[0]:
                raise ValueError("a stream needs a first task with at least one parameter")
            self.name, self.columns = f"{self.directory.name[:40]}-{secrets.token_hex(6)}", list(self.first[0])
            return
        if version != FORMAT:
            raise Error(f"the stream in {self.directory} has format {version}; update sheaf", code="directory")
        self.name, began, columns, saved = self.db.execute("SELECT * FROM stream").fetchone()
        if began != place:
            raise Error(f"the stream in {self.directory} runs on {began}; use another directory", code="directory")
        self.columns = json.loads(columns)
        state.clear()
        state.update(json.loads(saved))

    def _begin(self, command: Command, outcomes: Iterator[Any], state: dict[str, Any]) -> None:
        """Records a new stream, but only if its first task can be submitted. Until then, `first` may be corrected."""
        command.send({"name": self.name, "rows": [_row(self._parameters(self.first[0]))], "check": True})
        if failure := next(outcomes).get("failure"):
            raise Error(f"the first task is invalid: {failure}", code="usage")
        with self.db:
            for statement in ("BEGIN", *TABLES):
                self.db.execute(statement)
            stream = (self.name, self.place, json.dumps(self.columns))
            self.db.execute("INSERT INTO stream VALUES (?, ?, ?, '{}')", stream)
            self._add(self.first, state)

    def _parameters(self, task: Mapping[str, Any]) -> dict[str, Any]:
        if not isinstance(task, Mapping) or task.keys() != set(self.columns):
            raise TypeError(f"expected a list of dictionaries with the keys {self.columns}, got {task!r:.200} in it")
        return {name: _plain(name, task[name]) for name in self.columns}

    def _add(self, tasks: Tasks, state: dict[str, Any]) -> None:
        for task in tasks:
            parameters = json.dumps(self._parameters(task))
            if len(parameters) > MAX_ROW_BYTES:
                raise ValueError(f"a task's parameters are limited to {MAX_ROW_BYTES} bytes; put more into a file")
            self.db.execute("INSERT INTO tasks (parameters) VALUES (?)", (parameters,))
        self.db.execute("UPDATE stream SET state = ?", (json.dumps(state),))
        _check_state(state)

    def _tasks_of(self, job: int) -> list[tuple[int, dict[str, Any], bool]]:
        rows = self.db.execute("SELECT id, parameters, handled FROM tasks WHERE job = ? ORDER BY id", (job,))
        return [(id, json.loads(parameters), handled) for id, parameters, handled in rows]

    def _send(self, command: Command, job: int, again: bool) -> int:
        rows = [_row(task) for _, task, _ in self._tasks_of(job)]
        command.send({"number": job, "name": f"{self.name}-{job}", "rows": rows, "again": again})
        return len(rows)

    def _new_jobs(self, tasks: int, jobs: int) -> list[int]:
        """Spreads waiting tasks evenly over as many jobs as it may, since a job's results become final together."""
        query = "SELECT id FROM tasks WHERE job IS NULL ORDER BY id LIMIT ?"
        waiting = [id for (id,) in self.db.execute(query, (max(0, tasks),))]
        numbers = waiting[: max(0, jobs)]  # a job is numbered after its first task
        with self.db:
            pairs = ((numbers[k % len(numbers)], id) for k, id in enumerate(waiting if numbers else ()))
            self.db.executemany("UPDATE tasks SET job = ? WHERE id = ?", pairs)
        return numbers

    def _halve(self, job: int) -> None:
        """Lets the second half of an invalid job wait again, so that no task fails because of another."""
        tasks = self._tasks_of(job)
        with self.db:
            self.db.execute("UPDATE tasks SET job = NULL WHERE job = ? AND id >= ?", (job, tasks[len(tasks) // 2][0]))

    def _hand_on(self, outcome: Mapping[str, Any], function: Function, state: dict[str, Any]) -> None:
        job = outcome["number"]
        folder = self.directory / "jobs" / str(job)
        for k, (id, parameters, handled) in enumerate(self._tasks_of(job)):
            if handled:
                continue
            line = outcome["rows"][k] if outcome["rows"] else {"state": "failed", "ended": outcome["failure"]}
            result = Result({**line, "index": id}, parameters, {})
            result.directory = folder / "tasks" / f"{k:010}"
            with self.db:
                self._add(function(result) or (), state)
                self.db.execute("UPDATE tasks SET handled = 1 WHERE id = ?", (id,))
        with self.db:
            self.db.execute("DELETE FROM tasks WHERE job = ?", (job,))

    def run(
        self, file: str, flags: list[str], function: Function, state: dict[str, Any], in_flight: int, jobs: int
    ) -> Statement:
        command = Command("job", "stream", *flags, "--", file, str(self.directory / "jobs"), *self.columns, fed=True)
        outcomes = iter(command)
        try:
            if self.first:
                self._begin(command, outcomes, state)
            else:  # the answer has the statement so far
                command.send({"check": True})
                next(outcomes)
            earlier = self.db.execute("SELECT DISTINCT job FROM tasks WHERE job IS NOT NULL").fetchall()
            running = {job: self._send(command, job, again=True) for (job,) in earlier}
            while True:
                for job in self._new_jobs(in_flight - sum(running.values()), jobs - len(running)):
                    running[job] = self._send(command, job, again=False)
                if not running:
                    return command.statement
                outcome = next(outcomes)
                job = outcome["number"]
                if running.pop(job) > 1 and outcome.get("invalid"):
                    self._halve(job)
                    running[job] = self._send(command, job, again=False)
                else:
                    self._hand_on(outcome, function, state)
        finally:
            command.stop()
            outcomes.close()
            command.announce(always=True)
