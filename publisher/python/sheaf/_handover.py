"""Runs the calls that another library has ready as one job."""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ._errors import Error
from ._row import Row
from ._steps import Runner, Step
from ._table import Table

MapRows = Callable[[Runner, list[dict[str, Step]]], Table]  # starts a job, as Cluster.map_rows does


class Handover:
    def __init__(self, map_rows: MapRows, steps: Sequence[Step], marker: type | None = None) -> None:
        self._runner = Runner(steps[0].__name__, _common(steps), marker)
        self._table = map_rows(self._runner, [{"call": step} for step in steps])

    def __iter__(self) -> Iterator[Row]:
        """Yields every step's row."""
        missing = len(self._table)
        for row in self._table:
            missing -= 1
            yield row
        if missing:
            raise Error(f"the job {self._table.id} was cancelled before all of its calls had finished")

    def result(self, row: Row) -> Any:
        return self._runner.restore(row.result())

    def cancel(self) -> None:
        if not self._table.done():
            self._table.cancel()


def _parts(step: Step) -> dict[int, Any]:
    """Returns the functions and arguments of a step and of the steps inside it, by their identity."""
    found: dict[int, Any] = {}
    queue = [step]
    for inner in queue:
        for part in (inner.function, *inner.args, *inner.kwargs.values()):
            if type(part) is Step and id(part) not in found:
                queue.append(part)
            found[id(part)] = part
    return {key: part for key, part in found.items() if type(part) is not Step}


def _common(steps: Sequence[Step]) -> list[Any]:
    """Returns the functions that several steps use, and the data that all use. Every task loads these."""
    uses: collections.Counter[int] = collections.Counter()
    common = []
    for step in steps:
        for key, part in _parts(step).items():
            uses[key] += 1
            if uses[key] == (min(2, len(steps)) if callable(part) else max(2, len(steps))):
                common.append(part)
    return common
