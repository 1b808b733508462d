"""Rounds, while they come and afterwards."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _call, _decoder, _values
from ._columns import data_frame
from ._errors import Error, Stopped
from ._followed import Followed, Plot, delivers
from ._job import Job
from ._program import call
from ._row import printable, report_losses
from ._stop import reduced


class Round(Mapping[str, Any]):
    """A round that has ended. As a mapping, it has "round" and the numbers that `combine` reported."""

    __module__ = "sheaf"

    number: int
    """The round number, starting at 1."""
    reused: bool
    """True if the round was reused from an earlier call instead of being recomputed."""

    def __init__(self, run: Run, number: int, job: str, reused: bool, numbers: Mapping[str, Any]) -> None:
        self.number, self.reused = number, reused
        self._run, self._job, self._cells = run, job, {"round": number, **numbers}

    def result(self) -> Any:
        """Returns the state after this round, fetching it on every call."""
        return self._run._state_after(self)

    def __getitem__(self, name: str) -> Any:
        return self._cells[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._cells)

    def __len__(self) -> int:
        return len(self._cells)

    def __repr__(self) -> str:
        return printable(f"Round({', '.join(f'{name}={value!r}' for name, value in self.items())})")


class Run(Followed):
    """The rounds of a loop. They arrive in the background; methods that need all rounds block until the run ends."""

    __module__ = "sheaf"

    def __init__(
        self,
        id: str,
        name: str,
        most: int,
        command: Sequence[str],
        server: Sequence[str],
        job: Job | None,
        quiet: bool,
    ) -> None:
        self._most = most
        self._rounds: list[Round] = []
        super().__init__(id, name, command, server, job, quiet)

    def _read(self, line: dict[str, Any]) -> None:
        if "index" in line:  # a row of a folder's table
            number, numbers = int(line["parameters"]["round"]), line.get("values") or {}
            ended = line["state"] == "final"
        elif "step" in line:
            number, numbers = line.get("round", 0), _numbers(line.get("printed", ""))
            ended = number > 0 and "printed" in line  # where it failed, it printed nothing
        else:
            self.state = line["state"]
            return
        if ended:
            with self._changed:
                self._rounds.append(Round(self, number, line.get("job", ""), line.get("reused", False), numbers))
                self._changed.notify_all()

    def _standing(self) -> tuple[str, int, int]:
        done = len(self._rounds)
        most = done if self.state == "done" else max(done, self._most)
        text = f"{self.name}: {done:,} of {most:,} rounds"
        for name, value in list(self._rounds[-1].items())[1:] if done else ():
            text += printable(f", {name} {value:.6g}" if isinstance(value, float) else f", {name} {value}")
        if self.state != "running":
            text += f", {self.state}"
        return text, done, most

    @delivers
    def _state_after(self, round: Round) -> Any:
        folders = [] if self._server else sorted(Path(self.id).glob(f"steps/*/{round.number:05}"))
        text = reduced(str(folders[-1]) if folders else round._job, self._server, _call.STATE)
        if _values.HEADER not in text:
            raise Error(
                f"round {round.number} of {self.name} produced no Python state; download its files with sheaf job fetch"
            )
        losses: list[str] = []
        state = _decoder.loads(text, self._classes, losses)
        report_losses(losses)
        return state

    @delivers
    def _checked(self, rounds: list[Round]) -> list[Round]:
        """Returns the rounds once they are checked. The statement of the last one covers those before it."""
        if self._provisional and rounds and (self.state == "done" or self._leaves_doubt(rounds[-1])):
            self.wait()
        return rounds

    def _leaves_doubt(self, round: Round) -> bool:
        """Checks a round. If it may have errata, only the run's own verdict tells whether its numbers stand."""
        try:
            return "with_errata" in call("job", "watch", round._job, *self._server)["statement"]
        except Error as error:
            if error.code != "tasks_failed":
                raise
            return True

    def __iter__(self) -> Iterator[Round]:
        """Yields each round in order, as soon as it has ended and is checked."""
        read = 0

        def more() -> bool:
            return read < len(self._rounds)

        while True:
            self._wait_for(more)
            if not more():
                return
            arrived = self._checked(self._rounds[read:])
            yield from arrived
            read += len(arrived)

    @delivers
    def rounds(self, *, wait: bool = True) -> list[Round]:
        """Returns all rounds. With `wait=False`, returns the rounds finished so far, even if the run has stopped."""
        if wait or self.statement.state == "refuted":
            return self._checked(list(self.wait()._rounds))  # waiting does not check a run that was cancelled
        return list(self._rounds)

    @delivers
    def result(self, timeout: float | None = None) -> Any:
        """Returns the state after the last round. Raises Stopped if the run was cancelled or cannot continue."""
        if self.wait(timeout).state != "done":
            raise Stopped(f"{self.name} did not finish. Repeat the call to resume after the last finished round.")
        if not self._rounds:
            raise Error(f"{self.name} produced no Python state; download its files with sheaf job fetch")
        return self._state_after(self._rounds[-1])

    @delivers
    def curve(self, *, wait: bool = True) -> dict[str, list[Any]]:
        """Returns a dictionary of lists: one for "round", and one for each number that `combine` reported."""
        rounds = self.rounds(wait=wait)
        names = dict.fromkeys(["round", *(name for round in rounds for name in round)])
        return {name: [round.get(name) for round in rounds] for name in names}

    @delivers
    def to_pandas(self, *, wait: bool = True) -> Any:
        """Returns the curve as a DataFrame, with a row for each round."""
        return data_frame(self.curve(wait=wait))

    @delivers
    def plot(
        self, y: str = "", *, log: str = "", path: str | os.PathLike[str] | None = None, wait: bool = True
    ) -> Plot:
        """Plots a reported value (by default the first) against the round. For other arguments, see `Table.plot`."""
        names = list(self.curve(wait=wait or not (self._server or self.done())))  # a folder is written at the end
        if len(names) < 2:
            raise Error(f"{self.name} has no curve yet; have combine call sheaf.report(loss=...)")
        return self._plot({"x": "round", "y": y or names[1], "log": log}, path)

    def __repr__(self) -> str:
        return str(self._error or "") or self._standing()[0] + (f" (job {self.id})" if self._server else "")


def _numbers(printed: str) -> dict[str, Any]:
    try:
        point = json.loads(printed)
    except ValueError:
        point = printed  # rounds from a job file may print anything
    return point if isinstance(point, dict) else {"value": point}
