"""Writes the job file for rounds: one function is the tasks, and the other their reduction."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from . import _values
from ._environment import Environment
from ._job import Job, check_call
from ._luggage import name_of
from ._stack import Stack

START = "--start"  # the option of `_call` that names the first state
MAX_TASKS = 4096  # that one reduction reads
MAX_ROUNDS = 10_000


class RoundsJob(Job):
    def __init__(
        self,
        work: Callable[..., Any],
        combine: Callable[..., Any],
        rounds: int | Mapping[str, int],
        names: Iterable[str],
        earlier: Iterable[str],
        environment: Environment | None,
        stack: Stack,
    ) -> None:
        if not callable(work) or not callable(combine):
            raise TypeError("work and combine must be functions; for scripts, use 'rounds:' in a job file")
        if "round" in {*names, *earlier}:
            raise TypeError("'round' is reserved for the round number; rename the parameter")
        self.most = _values.plain(rounds.get("at_most") if isinstance(rounds, Mapping) else rounds)
        if type(self.most) is not int or not 1 <= self.most <= MAX_ROUNDS:
            raise ValueError(f'rounds must be from 1 to {MAX_ROUNDS:,}, or like {{"at_most": 500}}; got {rounds!r:.60}')
        self._rounds = {"at_most": self.most} if isinstance(rounds, Mapping) else self.most
        self._work_round = _takes(work, ["round"])
        self._combine_round, self._combine_earlier = _takes(combine, ["round"]), _takes(combine, earlier)
        check_call(combine, ("state", "results"), [*self._combine_round, *self._combine_earlier])
        check_call(work, ("state",), [*names, *self._work_round, *earlier])
        super().__init__(work, names, environment, grid=True, earlier=[START, *earlier], stack=stack)
        self._combine = self.luggage.add(name_of(combine), combine, uses=self.most)

    def _check(self, function: Callable[..., Any]) -> None:
        """Both functions are checked before either is packed."""

    def _pack(self, keys: dict[str, Any]) -> None:
        """Each call of a round is a task, with the seed that the cluster derives for that round."""
        keys.pop("chunksize", None)

    def _keys(self, options: Mapping[str, Any]) -> dict[str, Any]:
        if self.tasks > MAX_TASKS:
            raise ValueError(f"a round is limited to {MAX_TASKS:,} tasks, got {self.tasks:,}; use fewer, larger tasks")
        keys = super()._keys(options)
        keys["args"] += ["round={round}"] * len(self._work_round)
        args = [self._combine, f"--tasks={self.tasks}", *self._given([START, *self._combine_earlier])]
        reduce = {
            "program": self._main("__combine__.py", "combine"),
            "args": args + ["round={round}"] * len(self._combine_round),
            "inputs": keys["inputs"],
            "fan_in": max(2, self.tasks),
        }
        return {**keys, "rounds": self._rounds, "reduce": {**keys.get("reduce", {}), **reduce}}


def _takes(function: Callable[..., Any], names: Iterable[str]) -> list[str]:
    """Those of the names that the function has as parameters."""
    try:
        parameters = inspect.signature(function).parameters
    except ValueError:  # a built-in function that does not tell its signature
        return []
    return [name for name in names if name in parameters]
