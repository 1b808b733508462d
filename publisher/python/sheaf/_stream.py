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
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, Optional

from . import _values
from ._errors import Error
from ._program import Command
from ._row import Row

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
    """Returns a parameter in the form that is stored. A mistake must show now, or it would stop every restart."""
    if isinstance(value, os.PathLike):
        if not os.path.isfile(value):
            raise FileNotFoundError(f"{name}: {os.fspath(value)} is not a file; use a string for any other path")
        value = os.path.abspath(value)
    value = _values.plain(value)
    if not isinstance(value, (str, int, float, type(None))) or not str(value).isprintable():
        raise TypeError(f"{name}: expected a number, printable text, a Path or None, got {value!r:.60}")
    return value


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
        """Records the first tasks of a new stream, or restores the state of an existing one."""
        (version,) = self.db.execute("PRAGMA user_version").fetchone()
        if version == 0:
            first = list(first)
            if not first or not first[0]:
                raise ValueError("a stream needs a first task with at least one parameter")
            self.columns = list(first[0])
            name = f"{self.directory.name[:40]}-{secrets.token_hex(6)}"
            with self.db:
                for statement in ("BEGIN", *TABLES):
                    self.db.execute(statement)
                self.db.execute("INSERT INTO stream VALUES (?, ?, ?, '{}')", (name, place, json.dumps(self.columns)))
                self._add(first, state)
        elif version != FORMAT:
            raise Error(f"the stream in {self.directory} has format {version}; update sheaf", code="directory")
        self.name, began, columns, saved = self.db.execute("SELECT * FROM stream").fetchone()
        if began != place:
            raise Error(f"the stream in {self.directory} runs on {began}; use another directory", code="directory")
        self.columns = json.loads(columns)
        state.clear()
        state.update(json.loads(saved))

    def _add(self, tasks: Tasks, state: dict[str, Any]) -> None:
        for task in tasks:
            if not isinstance(task, Mapping) or task.keys() != set(self.columns):
                raise TypeError(
                    f"expected a list of dictionaries with the keys {self.columns}, got {task!r:.200} in it"
                )
            parameters = json.dumps({name: _plain(name, task[name]) for name in self.columns})
            if len(parameters) > MAX_ROW_BYTES:
                raise ValueError(f"a task's parameters are limited to {MAX_ROW_BYTES} bytes; put more into a file")
            self.db.execute("INSERT INTO tasks (parameters) VALUES (?)", (parameters,))
        self.db.execute("UPDATE stream SET state = ?", (json.dumps(state),))

    def _tasks_of(self, job: int) -> list[tuple[int, dict[str, Any], bool]]:
        rows = self.db.execute("SELECT id, parameters, handled FROM tasks WHERE job = ? ORDER BY id", (job,))
        return [(id, json.loads(parameters), handled) for id, parameters, handled in rows]

    def _send(self, command: Command, job: int, again: bool) -> int:
        rows = [["" if value is None else str(value) for value in task.values()] for _, task, _ in self._tasks_of(job)]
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

    def _hand_on(self, outcome: Mapping[str, Any], function: Function, state: dict[str, Any]) -> None:
        job = outcome["number"]
        folder = self.directory / "jobs" / str(job)
        if (folder / "retries").is_dir():  # a local job has one task, which is repeated if it left a link
            folder = folder / "retries" / "1"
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
    ) -> None:
        if not self.db.execute("SELECT 1 FROM tasks").fetchone():
            return
        command = Command("job", "stream", *flags, "--", file, str(self.directory / "jobs"), *self.columns, fed=True)
        outcomes = iter(command)
        try:
            earlier = self.db.execute("SELECT DISTINCT job FROM tasks WHERE job IS NOT NULL").fetchall()
            running = {job: self._send(command, job, again=True) for (job,) in earlier}
            while True:
                for job in self._new_jobs(in_flight - sum(running.values()), jobs - len(running)):
                    running[job] = self._send(command, job, again=False)
                if not running:
                    return
                outcome = next(outcomes)
                self._hand_on(outcome, function, state)
                del running[outcome["number"]]
        finally:
            command.stop()
            outcomes.close()
